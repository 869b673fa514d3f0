"""``python -m benchmarks.deploying RUN...``: the figures of the deployments in stored game days."""

from __future__ import annotations

import argparse
from pathlib import Path

from cluster.gameday.reports.deployments import stories
from reports.judges.judge import gather
from reports.rundir import RunDir


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("runs", nargs="+", type=Path, metavar="RUN")
    for path in parser.parse_args().runs:
        seen = gather(RunDir.open(path))
        for it in stories(seen.events, seen.load, seen.start_ns):
            figures = [
                f"{it.last['state']} after {it.ended_s - it.began_s:.1f} s",
                f"longest hand-over {it.last['longest_pause_s'] * 1000:.0f} ms",
                f"slowest write {it.slowest_write_ms:.0f} ms",
                f"{len(it.failed)} of {len(it.served)} requests failed",
                *([] if it.harm_s is None else [f"first bad answer to last node back {it.harm_s:.1f} s"]),
            ]
            print(f"{seen.plan.playbook} on {seen.plan.runtime}, {it.last['release']}: {', '.join(figures)}")


if __name__ == "__main__":
    main()
