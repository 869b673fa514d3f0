"""The parts of the check ``transactions``."""
