"""The data structure in which MemDS, the metadata service, stores the routing map."""
