"""The private copy on Docker. Nothing else in an audit talks to the engine."""
