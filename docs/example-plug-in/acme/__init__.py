"""An example of each kind of Blackstart plug-in, and a small store to try them on."""
