"""Judges each act of the game day with places, by the witness's outages and pages, and by the monitor's history."""

import json
import subprocess
import sys
import time
from itertools import product
from pathlib import Path

from witness import outages, pages, store

ACTS = Path("/watch/acts.json")
SERVICE = "cfa-endpoint-cart"
EXACT_S = 2.0
"""By so much, an incident's times may differ from those of its outage."""
EXPECTED = {
    "place-cut-off": ["warning blackstart-place-disagrees-a at a"],
    "service-dies": [f"critical {SERVICE}"],
    "place-off": ["warning blackstart-place-silent-b at b", f"critical {SERVICE}"],
    "monitor-off": [
        f"critical {alarm} at {place}" for alarm in ("blackstart-monitor-silent", SERVICE) for place in "ac"
    ],
    "wrong-clock": [f"critical {SERVICE}"],
}
"""The alarms of each act. Each must fire once and clear, and no other may."""


def acts():
    return json.loads(ACTS.read_text()) if ACTS.exists() else {}


def history():
    return json.loads(subprocess.check_output(["blackstart", "canaries", "--show", "latest", "--json"]))


def begin(name):
    """End the act before this one. After the first, note the uptime, which later outages lower."""
    played, now = acts(), time.time()
    for act in played.values():
        act.setdefault("end", now)
    if list(played) == ["place-cut-off"]:
        played["place-cut-off"]["uptimes"] = [row["availability"] for row in history()["rows"]]
    store(ACTS, {**played, name: {"begin": now}})


def is_during(act, moment):
    return act["begin"] <= moment < act.get("end", time.time())


def alarms_of(act):
    """The first notification of each alarm of an act, with the time of its clearing. Repetitions are allowed."""
    alarms = {}
    for page in pages():
        alarm = alarms.setdefault((page["id"], page["labels"].get("place")), page)
        alarm["cleared"] = alarm["cleared"] or page["cleared"]
    return [alarm for alarm in alarms.values() if is_during(act, alarm["received"])]


def described(alarm):
    place = alarm["labels"].get("place")
    return f"{alarm['severity']} {alarm['alarm']}" + (f" at {place}" if place else "")


def objections(name, act):
    alarms = alarms_of(act)
    heard = sorted(map(described, alarms))
    if heard != sorted(EXPECTED[name]):
        yield f"the pager got {heard}, not {sorted(EXPECTED[name])}"
    for alarm in alarms:
        if alarm["state"] != "fired" or not alarm["cleared"]:
            yield f"{described(alarm)} has not fired and then cleared"
        # The two others would page without the place whose clock is wrong.
        if name == "wrong-clock" and "of 3 places" not in alarm["summary"]:
            yield f"not every place has voted: {alarm['summary']}"
    if name == "place-cut-off" and act.get("uptimes") != [1.0]:
        yield f"the uptime was {act.get('uptimes')}"
    yield from objections_to_times(act, [alarm for alarm in alarms if alarm["alarm"] == SERVICE])


def objections_to_times(act, alarms):
    incidents = [incident for incident in history()["incidents"] if is_during(act, incident["began"])]
    own = [outage for outage in outages() if is_during(act, outage["begin"])]
    if len(incidents) != len(own):
        yield f"the history has {len(incidents)} incidents for {len(own)} outages"
    for outage, alarm in product(own, alarms):
        if not outage["begin"] < alarm["since"] < outage["end"] < (alarm["cleared"] or time.time()):
            yield f"{described(alarm)} did not fire during the outage and clear after it"
    for outage, incident in product(own, incidents):
        errors_s = incident["began"] - outage["begin"], (incident["ended"] or time.time()) - outage["end"]
        if max(map(abs, errors_s)) > EXACT_S:
            yield "the incident's begin is off by {:+.1f} s, and its end by {:+.1f} s".format(*errors_s)


def judge(name):
    act = acts().get(name)
    return act is None or not any(objections(name, act))


def explain():
    for name, act in acts().items():
        for objection in objections(name, act):
            print(f"{name}: {objection}")


COMMANDS = {"begin": begin, "has-begun": lambda name: name in acts(), "judge": judge, "explain": explain}

if __name__ == "__main__":
    sys.exit(COMMANDS[sys.argv[1]](*sys.argv[2:]) is False)
