"""Gives what a run starts more weight than the machine's other work, so that a busy host does not decide its verdict.

It is a weight, not a limit or a priority: other work keeps a share, and gets all that the run leaves. ``obstacles``
says when a run must go without it, ``groups`` takes it and sees to it that it ends, however the run does, and
``parents`` says where containers go meanwhile.
"""
