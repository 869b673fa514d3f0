"""What is done to a cluster from outside, by commands and game days alike: filling tables, and recovering."""
