"""The differences of cumulative counters: each request counts once, and no old one counts as new."""

from __future__ import annotations

import random
from collections import Counter

import pytest

from canaries.sources.counters import GAP_MAX_S, REMEMBERED_S, Differences, Scrape


def scrape(started=None, **values):
    return Scrape({frozenset({("name", name)}): value for name, value in values.items()}, started)


def gains(differences, at, **scrapes):
    total = Counter()
    for series, gain in differences.gains(scrapes, at):
        total[dict(series)["name"]] += gain
    return total


CASES = {
    "a first error": ([(10, {"a": scrape(ok=105, bad=1)})], {"ok": 5, "bad": 1}),
    "a reset": ([(10, {"a": scrape(ok=3)})], {"ok": 3}),
    "a failed scrape": ([(10, {}), (20, {"a": scrape(ok=104, old=7, bad=2)})], {"ok": 4, "bad": 2}),
    "a series that returns": ([(10, {"a": scrape(ok=100)}), (20, {"a": scrape(ok=100, old=8)})], {"old": 1}),
    "a series that returns late": ([(200, {"a": scrape(ok=100)}), (400, {"a": scrape(ok=100, old=80)})], {}),
    "a target that returns late": ([(200, {}), (400, {"a": scrape(ok=900, bad=50)})], {}),
    "a long gap": ([(400, {"a": scrape(ok=900, bad=50), "b": scrape(390, bad=5)})], {}),
    "a clock that is set back": ([(-60, {"a": scrape(ok=90)})], {}),
    "an unknown target": ([(10, {"b": scrape(bad=50), "c": scrape(-500, bad=50)})], {}),
    "a target that has just started": ([(10, {"b": scrape(4, bad=2)})], {"bad": 2}),
    "a restart after which one counter is higher": ([(10, {"a": scrape(4, ok=1, old=9)})], {"ok": 1, "old": 9}),
    "a start that only moved": ([(10, {"a": scrape(-999, ok=101, old=7)})], {"ok": 1}),
    "one counter that fell in the same process": ([(10, {"a": scrape(-1000, ok=101, old=1)})], {"ok": 1, "old": 1}),
}


@pytest.mark.parametrize("case", CASES)
def test_what_counts_after_the_baseline(case):
    readings, wanted = CASES[case]
    differences = Differences()
    assert gains(differences, 0, a=scrape(-1000, ok=100, old=7)) == {}
    assert sum((gains(differences, at, **scrapes) for at, scrapes in readings), Counter()) == wanted


class Process:
    """A server whose requests are lost if it ends before they were scraped."""

    def __init__(self, started, **values):
        self.started, self.values, self.unread = started, Counter(values), Counter()

    def serve(self, rng):
        made = Counter(rng.choices(["ok", "bad", f"rare{rng.randrange(30)}"], [20, 2, 1], k=rng.randrange(6)))
        self.values += made
        self.unread += made


@pytest.mark.parametrize("seed", range(40))
def test_the_gains_add_up_to_the_requests_that_were_made(seed):
    rng, differences = random.Random(seed), Differences()
    processes = {f"old{n}": Process(-1e6, ok=10**6, bad=500) for n in range(3)}
    now = 0
    gains(differences, now, **{name: scrape(it.started, **it.values) for name, it in processes.items()})
    for step in range(1, 300):
        is_long_gap = rng.random() < 0.01
        now += GAP_MAX_S + 1 if is_long_gap else rng.choice([1, 10, 10, 25])
        # At each tenth reading nothing is missing, so that only a long gap makes requests too old.
        is_whole = is_long_gap or step % 10 == 0
        name = rng.choice(sorted(processes))
        if rng.random() < 0.05:
            del processes[name]
            processes[f"pod{step}"] = Process(now - 0.5)
        elif rng.random() < 0.05 and processes[name].values["ok"] - processes[name].unread["ok"] > 50:
            processes[name] = Process(now - 0.5)
        scrapes, wanted = {}, Counter()
        for name, process in processes.items():
            process.serve(rng)
            if is_whole or rng.random() < 0.8:
                shown = {key: value for key, value in process.values.items() if is_whole or rng.random() < 0.9}
                scrapes[name] = scrape(process.started, **shown)
                wanted += Counter({key: process.unread.pop(key, 0) for key in shown})
        assert gains(differences, now, **scrapes) == ({} if is_long_gap else wanted), step


def test_memory_is_bounded_while_pods_and_series_come_and_go():
    differences = Differences()
    for step in range(2000):
        gains(differences, step * 10, **{f"pod{step}": scrape(ok=1), "proxy": scrape(**{f"to{step}": 1})})
    assert len(differences) <= (GAP_MAX_S + REMEMBERED_S) / 10 + 2
