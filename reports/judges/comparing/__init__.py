"""The figures of stored runs, and the regressions between two of them."""
