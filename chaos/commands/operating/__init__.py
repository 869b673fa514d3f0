"""Commands that drive other runs: suites, pauses, Chaos Toolkit's experiments, and sweeps of a test command."""
