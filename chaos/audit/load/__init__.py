"""The HTTP load of an audit: where it enters the copy, its routes and journeys, and what it reaches."""
