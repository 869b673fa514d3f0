"""The dashboard: a live web page that shows a game day, or canaries left running, from the run's directory.

``source`` finds the directory and follows its files, ``state`` is what they have said so far, ``view`` gathers that in
words from a module for each panel (all pure), ``server`` shows it. Only ``abort`` writes to a run.
"""
