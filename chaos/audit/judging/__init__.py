"""The last phase of an audit: turns the evidence of the plays into findings."""
