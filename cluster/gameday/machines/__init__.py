"""The database's clusters as machines that faults can be injected into."""
