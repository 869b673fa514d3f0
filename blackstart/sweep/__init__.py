"""Reruns a passing test once for each of its DynamoDB calls and each way in which that call can fail.

:mod:`.search` chooses what to try, :mod:`.judge` decides what is a finding, and :mod:`.results` states the result as
claims. pytest and ``blackstart sweep`` each give the search a way to run.
"""
