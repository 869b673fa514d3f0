"""The decisions of the control plane, as functions of what it knows."""
