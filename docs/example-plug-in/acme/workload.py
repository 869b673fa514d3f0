"""A workload. It works with every client that can read and write."""

from blackstart import Anomaly, Invocation, Workload


class WriteOnce(Workload):
    """Each key is written once. A read that begins after the write was acknowledged must return its value."""

    name = "acme.write-once"
    functions = ("write", "read")
    models = ("read-after-write",)

    written = 0

    def next(self, random, *, read_only=False):
        if read_only or random.random() < 0.5:
            recent = max(0, self.written - random.randrange(10))
            return Invocation("read", f"{self.settings.prefix}once{recent}")
        self.written += 1
        return Invocation("write", f"{self.settings.prefix}once{self.written}", self.unique_value())

    def final_reads(self, write):
        yield Invocation("read", write.key)

    @classmethod
    def check(cls, calls, model):
        anomalies = []
        write = next((call for call in calls if call.f == "write"), None)
        for position, read in enumerate(calls):
            if read.f != "read" or read.outcome != "ok":
                continue
            if read.value not in possible_values(write, read):
                what = f"read {read.name} of {read.key} returned {read.value!r}"
                anomalies.append(Anomaly("wrong-value", what, (position,)))
        return anomalies


def possible_values(write, read):
    if write is None or write.outcome == "fail" or read.ended_ns < write.invoked_ns:
        return [None]
    if write.ended_ns < read.invoked_ns:
        return [write.value]
    return [None, write.value]  # the two overlap, or the write was never answered
