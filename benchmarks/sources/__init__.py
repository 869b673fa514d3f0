"""What it costs the monitor to count the requests of customers."""
