"""The faults that need nothing but the API."""
