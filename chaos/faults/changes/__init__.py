"""The faults that change a private copy's configuration or data, and so outlast every restart."""
