"""Everything that decides what a run has shown. :mod:`.judge` calls the rest, and reads only the run directory."""
