"""Clients and regions that run beside an explored cluster's load. They depend only on its base class."""
