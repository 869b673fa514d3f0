"""Sweeps of a suite that names an endpoint of its own, and how their findings are told."""

import select
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from blackstart._shared.aws.takeover import port_to_take_over
from blackstart.errors import InputError

PROJECT = Path(__file__).with_name("project")


@pytest.fixture
def url():
    """Its port is bound but does not listen, which keeps others away and lets the server have it."""
    with socket.socket() as holder:
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        yield f"http://localhost:{holder.getsockname()[1]}"


@pytest.fixture
def sweep(tmp_path, monkeypatch):
    for name in ("local.py", "shop.py"):
        (tmp_path / name).write_text((PROJECT / name).read_text())

    def run(url, tests, *flags, code, takes_over=True):
        monkeypatch.setenv("LOCAL", url)
        command = [sys.executable, "-m", "pytest", "local.py", "--blackstart-sweep", "-k", tests, *flags]
        if takes_over:
            command.append(f"--blackstart-endpoint={url}")
        done = subprocess.run(command, capture_output=True, text=True, cwd=tmp_path, process_group=0)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr

    return run


@pytest.mark.parametrize("url", ["http://dynamodb:8000", "https://localhost:8000", "http://localhost", "localhost:x"])
def test_only_a_port_of_this_machine_can_be_taken_over(url):
    with pytest.raises(InputError, match="cannot be taken over"):
        port_to_take_over(url)


def test_a_program_that_has_the_port_gets_no_request(sweep):
    with socket.create_server(("127.0.0.1", 0)) as other:
        said = sweep(f"http://localhost:{other.getsockname()[1]}", "charge", code=4)
        assert "another program has port" in said
        assert select.select([other], [], [], 0)[0] == []


@pytest.mark.slow
def test_without_the_option_the_command_that_has_it_is_printed(sweep, url):
    said = sweep(url, "remove", code=1, takes_over=False)
    assert f"  pytest local.py --blackstart-sweep -k remove --blackstart-endpoint={url}\n" in said


@pytest.mark.slow
def test_an_endpoint_of_the_first_pass_is_reported_with_the_test_that_called_it(sweep, url):
    said = sweep(url, "without_calls or remove", "--blackstart-time-limit=600", code=1, takes_over=False)
    assert "test_remove calls DynamoDB at an endpoint of its own" in said
    assert "test_without_calls[no-table] calls" not in said


@pytest.mark.slow
def test_each_cause_is_one_finding_and_the_worst_comes_first(sweep, url):
    said = sweep(url, "remove or charge or set_up", "--blackstart-faults=cut-after", code=1)
    listed = said.partition("Findings, worst first:\n")[2].splitlines()
    assert listed[0].startswith("1. Work done twice: UpdateItem at shop.py:10")
    assert "ClientRequestToken" in listed[1]
    assert listed[2:4] == ["   in local.py::test_charge[1]", "   in local.py::test_charge[2]"]
    assert listed[4].startswith("2. Exception: DeleteItem at shop.py:")
    assert "Findings: 2." in said
    # Where the variable CI is set, pytest's short summary repeats each message in full.
    report = said.partition("short test summary info")[0]
    assert report.count("did its work twice") == 1
    assert 'orders {"pk": {"S": "b"}}: deleted\n' in said
    assert '{"S": "a"}' not in said


@pytest.mark.slow
def test_a_table_that_exists_at_the_retry_is_a_finding_on_request(sweep, url):
    said = sweep(url, "set_up", "--blackstart-faults=cut-after", "--blackstart-every-call", code=1)
    assert "ResourceInUseException" in said
    assert '"ReadCapacityUnits": 1,' in said


@pytest.mark.slow
def test_an_accepted_finding_in_a_subtest_passes(sweep, url):
    said = sweep(url, "parts", "--blackstart-faults=cut-after", "--blackstart-accept=cut-after:DeleteItem", code=0)
    assert "Accepted findings: 1." in said


@pytest.mark.slow
def test_ctrl_c_shows_what_was_found_so_far(sweep, url):
    said = sweep(url, "remove or interrupted", "--blackstart-time-limit=600", code=2)
    assert "1. Exception: DeleteItem" in said
    assert "Traceback" not in said


@pytest.mark.slow
def test_with_time_enough_a_time_limit_changes_nothing(sweep, url):
    said = sweep(url, "remove", "--blackstart-time-limit=600", code=1)
    assert "Faults tried: 9. Findings: 1." in said
    assert "untested:" not in said
    assert said.count("First pass of the sweep: local.py") == 1
