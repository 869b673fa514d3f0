"""The explorer injects any fault of game days that works in the simulator."""

import msgspec
import pytest

from blackstart.errors import InputError
from chaos.faults.registry import faults
from cluster.explore.generator import generate
from cluster.explore.language.file import from_yaml, to_yaml
from cluster.explore.play import play
from cluster.explore.scenario import Scenario, extra_faults


def only(fault):
    example = dict(faults()[fault].example)
    action = next(it for it in generate(0, wanted=[fault]).method if (it.kind, it.with_) == (fault, example))
    outlasting = msgspec.structs.replace(action, at=0.2, when=None, for_=600.0, targets=["storage-a1", "storage-b1"])
    return Scenario(seed=0, safety_s=1.0, method=[outlasting])


@pytest.mark.parametrize("fault", extra_faults())
def test_a_fault_is_injected_and_ends_with_the_safety_phase(fault):
    outcome = play(from_yaml(to_yaml(only(fault)), "saved.yaml"))
    assert (outcome.finding, outcome.seen["faults"]) == (None, {fault: 1})


def test_a_saved_scenario_names_the_plug_in_that_it_lacks():
    with pytest.raises(InputError, match=r"acme\.absent"):
        from_yaml(to_yaml(only("crash")).replace("crash", "acme.absent"), "saved.yaml")
