"""A checker. It works on the history of any system."""

from blackstart import Checker, Result

LIMIT_S = 10


class Prompt(Checker):
    """No successful request took more than ten seconds."""

    name = "acme.prompt"

    def check(self, evidence):
        answered = [each for each in evidence.operations if each.outcome == "ok"]
        slow = [each for each in answered if each.ended_s - each.invoked_s > LIMIT_S]
        return Result(len(answered), [f"{each.op} of {each.key} at {each.invoked_s:.1f} s was slow" for each in slow])
