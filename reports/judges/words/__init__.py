"""The sentences of a verdict, which the terminal and the reports share."""
