"""Analyses a run for an incident review: client impact, alarm accuracy and recovery of the load. Pure.

The answers are worked out when the report is drawn, so runs of earlier releases have them, too. No verdict depends on
them.
"""
