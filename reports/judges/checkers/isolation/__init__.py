"""The algorithms that find isolation anomalies between transactions."""
