"""Counts the requests of customers in a web server's access log, while the server writes it."""
