"""``blackstart cluster``: :mod:`.group` gathers its commands, which have a module each."""
