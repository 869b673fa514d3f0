"""The third phase of an audit: plays the experiments on private copies, and collects their evidence."""
