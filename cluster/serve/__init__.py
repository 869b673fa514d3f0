"""A single-process cluster for users' applications, with fault injection at run time."""

from typing import Final

PROGRAM: Final = ("python", "-m", "cluster.serve")
"""Server command, without the cluster id; for :meth:`cluster.runtime.embedded.EmbeddedRuntime.up`."""
