"""The algorithms with which the ``transactions`` check finds isolation anomalies."""
