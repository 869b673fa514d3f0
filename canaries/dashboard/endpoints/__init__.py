"""The dashboard of canaries at endpoints: a module for each part of its page, and for the page of one endpoint.

From the top: ``tiles`` (what is wrong), ``places``, ``customers``, ``rows`` with their ``strips``, and ``team`` (what
people have done, which ``acting`` records). ``past`` and ``latency`` fill an endpoint's page.
"""
