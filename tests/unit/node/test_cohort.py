"""Work that arrives together goes in step."""

from __future__ import annotations

from types import SimpleNamespace

from cluster.node.router.cohort import ABREAST_MAX, Cohort


class Scene:
    """A cohort whose turns the test ends, and a record of the steps taken."""

    def __init__(self) -> None:
        self.due = []
        self.taken = []
        self.cohort = Cohort(SimpleNamespace(soon=self.due.append))

    def work(self, name, steps):
        for step in range(steps):
            if step:
                yield
            self.taken.append((name, step))

    def end_turn(self) -> None:
        [run] = self.due
        self.due.clear()
        run()


def test_each_step_is_taken_by_all_in_the_order_of_joining_however_many_steps_they_have() -> None:
    scene = Scene()
    for name, steps in (("a", 2), ("b", 1), ("c", 3)):
        scene.cohort.join(scene.work(name, steps))
    assert not scene.taken
    scene.end_turn()
    assert scene.taken == [("a", 0), ("b", 0), ("c", 0), ("a", 1), ("c", 1), ("c", 2)]
    assert not scene.due


def test_work_that_joins_from_within_a_step_gets_a_turn_of_its_own() -> None:
    scene = Scene()

    def bringing_more():
        scene.cohort.join(scene.work("later", 1))
        yield

    scene.cohort.join(bringing_more())
    scene.end_turn()
    assert not scene.taken
    scene.end_turn()
    assert scene.taken == [("later", 0)]


def test_of_a_crowd_only_so_many_are_half_done_at_a_time() -> None:
    scene, crowd = Scene(), 2 * ABREAST_MAX + 1
    for number in range(crowd):
        scene.cohort.join(scene.work(number, 2))
    scene.end_turn()
    assert scene.taken.index((0, 1)) == ABREAST_MAX
    assert [name for name, step in scene.taken if step] == list(range(crowd))
