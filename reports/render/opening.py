"""Builds the top of a game day's HTML report: the verdict, its headline, what qualifies it, and key figures."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime

from blackstart._shared.phrases import counted, latency, moment, percent, seconds, sentence, shortened, span
from blackstart.system import Chart
from reports.judges.comparing.figures import with_figures
from reports.judges.drill.expectations import PREFIX as RESPONSE
from reports.judges.drill.secrecy import is_drill
from reports.judges.lost_writes import WriteTotal, unfinished_in, write_total
from reports.judges.metrics import percentile
from reports.judges.system_report import traits_of
from reports.judges.words import recovery_wording, wording
from reports.judges.words.relevance import for_display
from reports.render import healing, incident
from reports.render.headline import clauses, fitting, headline
from reports.render.lanes import Timeline
from reports.render.layout import Fact, Link, Opening, ResultCard, Statement, Story, Tile
from reports.render.overview import line_chart, overview
from reports.render.reservations import reservations
from reports.render.run import ReportedRun
from reports.rundir import Plan, Verdict

ROLES_MAX = 6
LOST_WRITES = "Acknowledged writes lost"
WITHOUT_WRITES = "Longest time without writes"
TONES = {"passed": "ok", "failed": "failed", "untested": "unknown"}


def opening(run: ReportedRun) -> Opening:
    verdict = run.verdict
    text = headline_of(run)
    timelines = [overview(run, with_logs=verdict.verdict != "passed")]
    if chart := _chart_of_load(run) or run.summary.chart:
        timelines = _with_own(timelines[0], line_chart(run, chart), verdict)
    story = _first_violation(run)._replace(timelines=[timeline for timeline in timelines if timeline.lanes])
    facts = facts_of(run, text)
    title = run.plan.title or run.plan.playbook
    kind = "drill" if is_drill(run.plan) else "game day"
    tiles = list(incident.tiles(run)) or list(_tiles(run))
    return Opening(kind, title, verdict.verdict, text, facts, story, tiles, run.plan.description, _cards(verdict))


def headline_of(run: ReportedRun) -> str:
    """The headline of a run's report: the playbook's or the system's own if it has passed, or else the usual one."""
    verdict = run.verdict
    own_headline = with_figures(run.plan.extra.get("headline") or "", verdict) or run.summary.headline
    if own_headline and verdict.verdict == "passed":  # a hope must never stand above a failure
        return fitting(own_headline)
    return incident.headline(run) or headline(verdict, run.plan, run.violation)


def facts_of(run: ReportedRun, headline: str) -> list[Fact]:
    """The lines below the headline. Those with a tone qualify the verdict."""
    facts = [*_setting(run), *incident.facts(run), *healing.facts(run.verdict), *_other_results(run.verdict, headline)]
    return [*facts, *reservations(run.verdict.claims), *_unjudged(run)]


def _cards(verdict: Verdict) -> list[ResultCard]:
    named = verdict.named_results()
    return [ResultCard(name, it.result, sentence(it.why), TONES[it.result]) for name, it in named.items()]


def _with_own(general: Timeline, own: Timeline, verdict: Verdict) -> list[Timeline]:
    if verdict.verdict == "passed":
        return [own, general]
    return [general, own]


def _first_violation(run: ReportedRun) -> Story:
    if run.violation is not None:
        return Story(run.violation.sentence, Link("The checker's account", f"#check-{run.violation.check}"))
    for result in run.verdict.expect:
        if result.result == "failed" and not result.name.startswith(RESPONSE):  # which the headline and tiles tell
            text = f"“{result.name}” was expected to be {result.expected}, but {result.why or result.measured}"
            return Story(sentence(text), Link("All expectations", "#expectations"))
    return Story()


def _chart_of_load(run: ReportedRun) -> Chart | None:
    """The chart that the playbook asks for."""
    busy = [(at_s + 0.5, second) for at_s, second in enumerate(run.seconds) if second.sent]
    name = run.plan.extra.get("chart")
    if name == "operations":
        sent = [(at_s, float(second.sent)) for at_s, second in busy]
        good = [(at_s, float(second.good)) for at_s, second in busy]
        return Chart(f"{run.noun.capitalize()}s per second", {"successful": good, "sent": sent})
    if name == "availability":
        shares = [(at_s, 100 * second.good / second.sent) for at_s, second in busy]
        return Chart("Availability", {f"successful {run.noun}s": shares}, "%")
    if name == "latency":
        answered = [(at_s, second.latencies_ms) for at_s, second in busy if second.latencies_ms]
        series = {}
        for title, share in (("median", 0.5), ("99th percentile", 0.99)):
            series[title] = [(at_s, percentile(latencies_ms, share) or 0.0) for at_s, latencies_ms in answered]
        return Chart("Latency", series, "ms")
    return None


def _setting(run: ReportedRun) -> Iterator[Fact]:
    yield Fact("Ran on", [Statement(_what_it_ran_on(run))])
    if run.verdict.plant:
        text = f"This cluster ran with the seeded bug “{run.verdict.plant}”, and is meant to fail."
        yield Fact("Seeded bug", [Statement(text)], "unknown")


def system_in_words(plan: Plan) -> str:
    """The nodes of a run: ``3 nodes (etcd)``."""
    nodes = [node for node in plan.nodes if node.role != "client"]
    count = counted(len(nodes), "node")
    if traits_of(plan).roles:  # which the replay explains
        return count
    roles = dict.fromkeys(node.role for node in nodes)
    return f"{count} ({shortened(list(roles), ROLES_MAX)})"


def _what_it_ran_on(run: ReportedRun) -> str:
    plan, verdict = run.plan, run.verdict
    parts = [run.evidence.system.ran_on(plan, system_in_words(plan))]
    if plan.on_copy:
        parts.append("on a private copy")
    if rate := verdict.load.sent_per_second:
        parts.append(f"{rate:,.0f} {run.noun}s a second")
    parts.append(span(verdict.seconds))
    if verdict.started:
        parts.append(moment(datetime.fromisoformat(verdict.started).timestamp()))
    return " · ".join(parts)


def _other_results(verdict: Verdict, headline: str) -> Iterator[Fact]:
    """What else has failed or was proved."""
    proofs, failures = clauses(verdict.claims, "held"), clauses(verdict.claims, "refuted")
    if verdict.verdict == "passed" and any(proof.lower() not in headline.lower() for proof in proofs):
        yield Fact("Proved", [Statement(sentence("; ".join(proofs)))])
    if failures[1:]:
        yield Fact("Also failed", [Statement(sentence("; ".join(failures[1:])))], "failed")


def _unjudged(run: ReportedRun) -> Iterator[Fact]:
    if run.verdict.verdict != "passed":
        return
    if sentences := wording.unjudged(run.verdict, run.plan, with_allowed=False):
        yield Fact("Not judged", [Statement(" ".join(sentences))], "unknown")


def _tiles(run: ReportedRun) -> Iterator[Tile]:
    verdict, load = run.verdict, run.verdict.load
    yield from _data_tile(for_display(verdict, run.plan))
    if verdict.availability.overall is not None:
        label = f"Successful {run.noun}s in the whole run"
        yield Tile(label, percent(verdict.availability.overall), wording.failures(verdict))
    if longest := verdict.longest_without_writes():
        where = recovery_wording.to_slowest_table(verdict).lstrip() or "in any part of the key space"
        yield Tile(WITHOUT_WRITES, seconds(longest[0]), where)
    yield from run.evidence.system.tiles(verdict)
    if load.per_second is not None:
        note = f"{load.offered_per_second or 0:,.0f} offered, {load.skipped:,} not sent"
        yield Tile(f"Successful {run.noun}s per second", f"{load.per_second:,.0f}", note)
    if load.p99_ms is not None:
        yield Tile("99th percentile latency", latency(load.p99_ms), f"median {latency(load.p50_ms or 0)}")


def _data_tile(verdict: Verdict) -> Iterator[Tile]:
    results = {check.name: check for check in verdict.checks}
    tones = {"ok": "good", "failed": "bad"}
    regions = results.get("regions")
    if regions is not None and regions.result in tones:
        note = f"after {regions.looked_at:,} acknowledged writes"
        yield Tile("Items wrong in a region", f"{regions.found:,}", note, tones[regions.result])
    if total := write_total(verdict.checks):
        yield _loss_tile(total, max(check.lost_s or 0.0 for check in verdict.checks))
    elif "durability" in results and (regions is None or regions.result not in tones):
        yield Tile(LOST_WRITES, "?", "not known")
    if unfinished := unfinished_in(verdict.checks):
        yield Tile("Writes never finished", f"{unfinished:,}", "", "bad")


def _loss_tile(total: WriteTotal, lost_s: float) -> Tile:
    if total.known_lost is None:
        return Tile(LOST_WRITES, "?", "not known")
    note = f"of {total.acknowledged:,}"
    if lost_s:
        note += f"; {latency(1000 * lost_s)} of writes"
    if total.undecided:
        note += "; more may be lost"
    return Tile(LOST_WRITES, f"{total.lost:,}", note, "bad" if total.lost > total.allowed else "good")
