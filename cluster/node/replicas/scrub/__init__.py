"""What a node does for a scrub: it reads its disk again, and compares rows."""
