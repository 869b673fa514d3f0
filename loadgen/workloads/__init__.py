"""The built-in workloads: each generates operations for a client, and hands their history to its checker."""
