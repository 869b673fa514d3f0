"""Writes journeys (:mod:`loadgen.journey`) from what users already have. Nothing here sends a request.

``recording`` reads a HAR file, ``from_recording`` finds its write, read and login, and ``tracing`` the values that they
carry over. ``specification`` reads an OpenAPI file, and ``from_specification`` pairs its operations.
"""
