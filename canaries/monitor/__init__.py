"""The monitor: the long-running ``blackstart canaries`` process, which judges probes and sends notifications.

This package has its run directory, and the clusters or endpoints that it watches.
"""
