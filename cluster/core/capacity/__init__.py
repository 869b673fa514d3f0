"""Capacity management: limits of partitions and storage nodes, request admission, and rebalancing [P22 §4]."""
