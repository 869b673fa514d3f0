"""Builds the HTTP load that an audit sends to its private copy of a Compose project.

It finds where requests can enter, chooses the routes and journeys, and measures which services they reach.
"""
