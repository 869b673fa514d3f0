"""The state machine of a partition: commands in, log entries out, and committed entries applied to rows. Pure."""
