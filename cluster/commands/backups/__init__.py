"""``blackstart cluster backup | restore | export | import``: clients of the API, with progress."""
