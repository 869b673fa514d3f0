"""Byte streams to an endpoint: TCP, TLS and proxies."""
