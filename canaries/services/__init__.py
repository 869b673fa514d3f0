"""Canaries for services other than DynamoDB: URLs, journeys and clients.

``orders`` says what to probe, and ``driver`` is the process that does it. ``page`` requests a URL. A ``writer`` writes
to a ``store`` (a journey or a client), records each write in a ``ledger``, and has ``rechecks`` read a sample of them
again later. What is wrong without being an outage, such as lost data, is a ``condition``.
"""
