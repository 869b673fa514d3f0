"""Generates journey files from a browser recording (HAR) or from an OpenAPI file.

Only ``browser`` sends requests, and those are the user's own.

``recording`` reads a HAR file, which ``browser`` can make. ``from_recording`` finds its write, ``logins`` its login,
``lookups`` its reads, and ``tracing`` the values that they carry over. ``specification`` reads an OpenAPI file, and
``from_specification`` pairs its operations.
"""
