"""The picture of zones, racks and nodes, which the live page shows for the present and the report for any moment.

``state`` is what a run's events have said so far, ``recent`` what its canaries saw in the last seconds, and ``zones``
makes the picture of both, for the template ``picture.html.j2``. ``frames`` does so for the moments of a stored
run, and ``replay`` puts these into its report.
"""
