"""Container images of Blackstart's own programs, built on the engine that runs them."""
