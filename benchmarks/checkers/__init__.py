"""The speed and memory of the history checkers."""
