"""``python -m loadgen.dynamodb.driver --config load.json``: one zone's load generator (or its final reads).

A life: read the configuration, import Locust, open the history, start the users, write ``{"event": "ready"}`` to the
stats file, wait for ``start_boot_s`` (from the configuration or the polled control file), work until ``stop_boot_s``
or SIGTERM, let what is in flight end (bounded by the timeouts), write ``{"event": "finished"}``, exit. Everything
slow is before ``ready``. Every second of load gives one line in the stats file: ``{"second", "boot", "offered",
"sent", ...}``.

Exit codes: 0 done, 2 the configuration cannot be used, 4 the evidence could not be written (or a worker died).
"""

from __future__ import annotations

import argparse
import logging
import os
import sys
from typing import Any

import msgspec

from blackstart._shared.open_files import raise_open_files_limit
from loadgen.dynamodb.config import LoadConfig, load
from loadgen.dynamodb.seconds import (
    EXIT_CONFIG,
    EXIT_FAILED,
    EXIT_OK,
    StatsFile,
    finished_line,
    on_signals,
    run_seconds,
    second_line,
)
from loadgen.stats import LoadSecond
from reports.rundir.clock import wait_out_error


def run_local(config: LoadConfig) -> int:
    """Run the load in this process with Locust's local runner; return the exit code."""
    from loadgen.dynamodb.locustuser import environment_for
    from loadgen.dynamodb.session import Session

    stats = StatsFile(config.stats)
    session = Session(config)
    runner = environment_for(session).create_local_runner()
    on_signals(session.stop)
    runner.start(config.users, spawn_rate=config.users)
    runner.spawning_greenlet.join()
    stats.write(session.ready_line())

    def emit(second: int, window: LoadSecond) -> None:
        assert session.start_s is not None
        stats.write(second_line(second, session.start_s, window))

    run_seconds(session, lambda: runner.user_count > 0, emit)
    runner.quit()
    return _finish(session, stats)


def _finish(session: Any, stats: StatsFile) -> int:
    """Close the history and write the final statistics line; return the exit code."""
    if session.failure is None:
        session.close()
    stats.write(finished_line(session.totals, session.error))
    return EXIT_FAILED if session.error else EXIT_OK


def run_sweep(config: LoadConfig) -> int:
    """Run the final strongly consistent read of every key, without Locust; return the exit code."""
    from loadgen.dynamodb.sweep import Sweep

    stats = StatsFile(config.stats)
    sweep = Sweep(config)
    on_signals(sweep.stop)
    wait_out_error()
    sweep.run()
    if sweep.failure is None:
        sweep.close()
    stats.write(sweep.result())
    return EXIT_FAILED if sweep.failure else EXIT_OK


def parse(argv: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m loadgen.dynamodb.driver", description="One zone's load generator.")
    parser.add_argument("--config", required=True, metavar="FILE", help="load.json, see loadgen/dynamodb/config.py")
    parser.add_argument("--workers", type=int, help="processes, by Locust's distributed mode (0: this one alone)")
    parser.add_argument("--worker", type=int, help=argparse.SUPPRESS)
    parser.add_argument("--master-port", type=int, help=argparse.SUPPRESS)
    return parser.parse_args(argv)


def main(argv: list[str] | None = None) -> int:
    """Parse the command line and run one load driver to its end; return the exit code."""
    logging.basicConfig(level=logging.ERROR, stream=sys.stderr)
    arguments = parse(argv)
    try:
        config = load(arguments.config)
        if arguments.workers is not None:
            config = msgspec.structs.replace(config, workers=arguments.workers)
        if config.mode == "sweep":
            return run_sweep(config)
        if arguments.worker is not None:
            from loadgen.dynamodb.distributed import run_worker

            return run_worker(config, arguments.worker, arguments.master_port)
        if config.workers > 0:
            from loadgen.dynamodb.distributed import run_master

            return run_master(config, arguments.config)
        return run_local(config)
    except FileExistsError as error:
        print(f"loadgen: {error.filename} exists: each generator needs a new history file", file=sys.stderr)
        return EXIT_CONFIG
    except ValueError as error:
        print(f"loadgen: {error}", file=sys.stderr)
        return EXIT_CONFIG


if __name__ == "__main__":
    raise_open_files_limit()
    # Leave without unwinding greenlets and threads of Locust's; everything of ours is written with plain writes.
    code = main()
    wait_out_error()  # the final reads, which begin once we have ended, have to come after every write
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(code)
