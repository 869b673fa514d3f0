"""Stores the past availability, alarms and failed probes of long-running canaries, and reads summaries of them."""
