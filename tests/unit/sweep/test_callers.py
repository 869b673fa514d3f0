"""Which errors of an inner function its callers are taken to handle."""

import importlib
import sys
from pathlib import Path
from textwrap import dedent, indent

import pytest

from blackstart.sweep.callers import handlers_of

CODE = "ConditionalCheckFailedException"
STORE = """
def logged(function):
    def wrapper():
        return function()
    return wrapper

@logged
def claim():
    raise RuntimeError

def claim_all():
    claim()
"""


def handling(call, clause=f"except errors.{CODE}: pass"):
    return "def handle():\n" + indent(f"try: {call}\n{clause}\n", "    ")


@pytest.fixture
def handlers(tmp_path, monkeypatch):
    """The handlers of the error of ``claim``, in a package with the given further files."""
    package = tmp_path / tmp_path.name
    monkeypatch.syspath_prepend(tmp_path)

    def find(files, store=STORE):
        for name, text in {"__init__.py": "", "store.py": store, **files}.items():
            (package / name).parent.mkdir(exist_ok=True)
            (package / name).write_text(dedent(text))
        importlib.invalidate_caches()
        module = importlib.import_module(f"{package.name}.store")
        with pytest.raises(RuntimeError) as raised:
            module.claim()
        return [line.partition("/")[2] for line in handlers_of(raised.value, CODE, Path(__file__))]

    yield find
    for name in (package.name, f"{package.name}.store"):
        del sys.modules[name]


@pytest.mark.parametrize(
    "api",
    [
        handling("store.claim_all()"),
        handling("claim_all()", f"except ClientError as error: log(error.code == '{CODE}')"),
        handling("again()") + "def again(): claim_all(); more()\ndef more(): again()",
        handling("claim_all()", f"except ClientError as error:\n  if error.code != '{CODE}': raise"),
        handling("claim_all()", f"except ClientError as error:\n  if error.code == '{CODE}': raise Taken\n  raise"),
    ],
    ids=["by its class", "by its code", "through a cycle", "others are raised again", "as an error of its own"],
)
def test_an_error_is_handled_if_each_chain_of_callers_names_it(handlers, api):
    assert handlers({"api.py": api}) == ["api.py:3"]


def test_tests_and_files_that_are_no_python_are_no_callers(handlers):
    files = {"test_it.py": "claim()", "tests/helper.py": "claim()", "template.py": "claim({{ name }"}
    assert handlers({"api.py": handling("claim_all()"), **files}) == ["api.py:3"]


@pytest.mark.excuse("handled-by-callers")
@pytest.mark.parametrize(
    "api",
    [
        "",
        handling("claim()"),
        handling("claim_all()") + "claim()",
        handling("claim_all()", "except Exception: pass"),
        handling("pass", f"except {CODE}: claim_all()"),
        handling("pass", f"except {CODE}: pass\nelse: claim_all()"),
        handling("\n    def later(): claim_all()"),
    ],
    ids=["no handler", "one of two callers", "top level", "any error", "in the clause", "in else", "defined in try"],
)
def test_one_caller_without_a_handler_leaves_the_error_unhandled(handlers, api):
    assert handlers({"api.py": api}) == []


@pytest.mark.excuse("handled-by-callers")
@pytest.mark.parametrize("end", ["raise", "raise error", "if loud: alert(); raise\n  else: raise"])
def test_a_clause_that_only_raises_the_error_again_is_no_handler(handlers, end):
    assert handlers({"api.py": handling("claim_all()", f"except {CODE} as error:\n  log(error)\n  {end}")}) == []


def test_a_handler_of_a_function_further_in_does_not_count(handlers):
    store = "def write(): raise RuntimeError\ndef claim(): write()"
    assert handlers({"api.py": handling("write()")}, store) == []
