"""Which exceptions count as the error of the disturbed call."""

import pytest
from botocore.exceptions import ClientError

from blackstart.sweep.origins import Errors

RESPONSE = {"Error": {"Code": "TransactionConflictException"}}
RETURNED = ClientError(RESPONSE, "PutItem")


def raised(error, cause=None, context=None):
    error.__cause__, error.__context__ = cause, context
    return error


def came_from_the_call(error):
    errors = Errors()
    errors({"retries": {"invocation-id": "disturbed"}}, parsed=RESPONSE)
    return errors.came_from("disturbed", error)


@pytest.mark.parametrize(
    "error",
    [
        RETURNED,
        raised(KeyError("busy"), cause=RETURNED),
        raised(RuntimeError("busy"), context=raised(OSError(), context=RETURNED)),
        ExceptionGroup("tasks", [RETURNED]),
    ],
)
def test_the_error_and_those_raised_from_it(error):
    assert came_from_the_call(error)


@pytest.mark.excuse("error-reached-caller")
@pytest.mark.parametrize(
    "error",
    [
        KeyError("Item"),
        ClientError(dict(RESPONSE), "PutItem"),
        raised(KeyError("CancellationReasons"), context=RETURNED),
        raised(AssertionError(), cause=RETURNED),
        raised(pytest.fail.Exception("still running"), context=RETURNED),
        ExceptionGroup("tasks", [RETURNED, ValueError()]),
    ],
    ids=["unrelated", "another call", "bug in the handler", "assertion", "hang", "group"],
)
def test_no_other_error(error):
    assert not came_from_the_call(error)


@pytest.mark.excuse("handled-by-callers")
@pytest.mark.parametrize(
    ("code", "expected"), [("ConditionalCheckFailedException", True), ("ThrottlingException", False), ("", False)]
)
def test_only_a_failed_condition_that_was_passed_on_unchanged_is_left_to_callers(code, expected):
    errors, response = Errors(), {"Error": {"Code": code}}
    errors({"retries": {"invocation-id": "disturbed"}}, parsed=response)
    error = ClientError(response, "PutItem")
    assert errors.is_failed_condition("disturbed", error) == expected
    assert not errors.is_failed_condition("disturbed", raised(RuntimeError("it exists"), cause=error))


def test_a_call_that_succeeded_has_no_error():
    errors = Errors()
    response = {"UnprocessedKeys": {}}
    errors({"retries": {"invocation-id": "disturbed"}}, parsed=response)
    assert not errors.came_from("disturbed", ClientError(response, "BatchGetItem"))
