"""The program of an embedded cluster: ``python -m cluster.serve CLUSTER``, or ``blackstart serve`` in a
terminal."""

from __future__ import annotations

import gc
import signal
from collections.abc import Callable
from types import FrameType

from cluster.runtime.state import ClusterState
from cluster.serve.api import respond
from cluster.serve.service import NO_WISHES, Service, Wishes


def serve(
    record: ClusterState,
    serving: Callable[[], None] = lambda: None,
    ended: Callable[[], bool] = lambda: False,
    wishes: Wishes = NO_WISHES,
) -> None:
    """Serve a cluster until SIGTERM, Ctrl-C or ``ended``. ``serving`` is called once clients can connect."""
    planted = None
    if record.plant is not None and record.plant_path is not None:
        from cluster.gameday.plants import load_plant

        planted = load_plant(record.plant, record.plant_path)
    with Service(record, planted, wishes) as service:

        def end(number: int, frame: FrameType | None) -> None:
            service.ended = True

        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, end)
        service.start()
        serving()
        gc.freeze()  # modules and nodes stay: collections after dropped tables need not go through them
        service.run(respond, ended)
