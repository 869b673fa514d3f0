"""The one model of what was harmed, and when it recovered. Pure.

Each route of a load is judged against its own baseline, and so is the load as a whole: a dead route among twelve hides
in the total, and a few errors on each of forty routes show only there. A journey's requests are routes like any other.

    baseline.py    how each route behaves without a fault, and how far beyond that is harm
    course.py      one route from second to second: when harm began, and whether it is over
    recovery.py    all routes, services and workers together
    work.py        confirmed work that is finished later, as a route
    limits.py      which lasting harm is a finding
    history.py     the requests in a run's history

Audits, rehearsals, searches, drills, the grades of alerts and reports all ask this model. They differ only in how long
they wait, and in their limits.
"""
