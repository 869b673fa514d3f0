"""The second phase of an audit: chooses experiments for the discovered services, and lists what they cannot test."""
