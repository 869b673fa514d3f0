"""A clock for code that does one thing at a time."""

import threading

from blackstart._shared.timekeeping import Timekeeper


class Clock(Timekeeper):
    """Time passes only by ``sleep``. A task has ended when ``start`` returns."""

    def __init__(self):
        self.now_s = 0.0

    def boot_ns(self):
        return round(self.now_s * 1e9)

    def wall_s(self):
        return self.now_s

    def sleep(self, seconds):
        self.now_s += max(0.0, seconds)

    def start(self, work, name):
        task = super().start(work, name)
        task.join()
        return task

    def map(self, function, items, workers):
        return map(function, items)

    def event(self):
        return _Event(self)


class _Event(threading.Event):
    def __init__(self, clock):
        super().__init__()
        self._clock = clock

    def wait(self, timeout=None):
        if not self.is_set():
            self._clock.sleep(timeout)
        return self.is_set()
