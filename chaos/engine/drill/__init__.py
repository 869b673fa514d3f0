"""Follows a running drill: when its fault harms the load, when the load recovers, and what players restart."""
