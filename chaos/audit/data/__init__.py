"""The data of a private copy: stores, queues, volumes, and what lies outside of them."""
