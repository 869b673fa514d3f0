"""The controls of an audit or a search with journeys. They show on the user's own system that its checks can fail.

Nobody can foresee what stands between a write and its read. So ``planting`` makes each volume of the private copy lose
data, and sees whether the journeys notice: the positive control. ``baseline`` judges everything without a fault: the
negative control. ``scope`` says which volumes and services are concerned, and ``coverage`` turns the results into gaps.
"""
