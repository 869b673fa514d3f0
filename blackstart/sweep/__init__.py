"""Reruns a passing test once for each of its DynamoDB calls and each way in which that call can fail.

:mod:`.search` decides what to try and what is a finding. pytest and ``blackstart sweep`` each give it a way to run.
"""
