"""Blackstart: game days for databases and their applications. This is its only public package."""

from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from blackstart.capabilities import Disk, Kill, Link, Network, Power
    from blackstart.change import Change, Effect, Lease, step
    from blackstart.checker import Checker, Evidence, Result
    from blackstart.client import BadClient, Client, DidNotHappen, Invocation, Node, Replaced
    from blackstart.errors import FaultRefused
    from blackstart.fault import Fault, Spec
    from blackstart.history import Anomaly, Call, GaveUp, Model, Undecided
    from blackstart.machine import Machine
    from blackstart.options import Options
    from blackstart.prober import ProbeFailed, Prober
    from blackstart.system import Chart, Summary, System
    from blackstart.workload import Completion, Workload, WorkloadSettings

__all__ = [
    "Anomaly",
    "BadClient",
    "Call",
    "Change",
    "Chart",
    "Checker",
    "Client",
    "Completion",
    "DidNotHappen",
    "Disk",
    "Effect",
    "Evidence",
    "Fault",
    "FaultRefused",
    "GaveUp",
    "Invocation",
    "Kill",
    "Lease",
    "Link",
    "Machine",
    "Model",
    "Network",
    "Node",
    "Options",
    "Power",
    "ProbeFailed",
    "Prober",
    "Replaced",
    "Result",
    "Spec",
    "Summary",
    "System",
    "Undecided",
    "Workload",
    "WorkloadSettings",
    "__version__",
    "step",
]
__version__: str
_MODULES = (
    "client",
    "errors",
    "workload",
    "history",
    "change",
    "checker",
    "machine",
    "system",
    "capabilities",
    "options",
    "fault",
    "prober",
)


def __getattr__(name: str) -> Any:
    """Import a public name on first use: every pytest session loads this package, and must not wait for pydantic."""
    if name not in __all__:
        raise AttributeError(f"module 'blackstart' has no attribute '{name}'")
    if name != "__version__":
        modules = (import_module(f"blackstart.{module}") for module in _MODULES)
        return next(getattr(module, name) for module in modules if hasattr(module, name))
    from importlib.metadata import PackageNotFoundError, version

    try:
        return version("blackstart")
    except PackageNotFoundError:  # a bare checkout on sys.path, never installed
        return "0"
