"""Jobs that must report: their deadlines, and the server that takes their reports. See :mod:`canaries.kinds.job`."""
