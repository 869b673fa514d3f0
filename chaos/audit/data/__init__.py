"""Finds and checks the data of an audit's private copy: in stores, queues and volumes, and in files outside of them."""
