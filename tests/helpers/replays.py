"""Reads the frames of the replay out of a report, as its script does."""

from __future__ import annotations

import json


def frames_in(report: str) -> dict[float, str]:
    """The markup of each frame, by its moment."""
    film = json.loads(report.partition('id="film">')[2].partition("</script>")[0])
    frames = ["\n".join(film["lines"][number] for number in frame) for frame in film["frames"]]
    return dict(zip(film["moments"], frames, strict=True))
