"""The remedy for a condition that fails on its own write must not make the retry do its work again."""

import json

import pytest

from blackstart.sweep.causes import OWN_ADDITION, OWN_WRITE, place_of, remedy_for
from blackstart.sweep.outcome import Finding
from blackstart.sweep.runs import Call, Run, Trial


@pytest.mark.parametrize(
    ("update", "remedy"),
    [
        ({"UpdateExpression": "SET address = :address", "Key": {"pk": {"S": "a-1"}}}, OWN_WRITE),
        ({"UpdateExpression": "SET a = :a add n :one"}, OWN_ADDITION),
        ({"UpdateExpression": "SET n = n - :one"}, OWN_ADDITION),
        ({"UpdateExpression": "SET runs = list_append(runs, :new)"}, OWN_ADDITION),
        ({"AttributeUpdates": {"n": {"Action": "ADD"}}}, OWN_ADDITION),
        ({"Statement": 'UPDATE "dev-orders" SET state = ? WHERE pk = ? AND state = ?'}, OWN_WRITE),
        ({"Statement": 'UPDATE "dev-orders" SET n = n + 1 WHERE pk = ? AND n = ?'}, OWN_ADDITION),
    ],
)
def test_an_update_that_adds_is_not_told_to_pass_its_condition_again(update, remedy):
    call = Call("1", "UpdateItem", json.dumps(update), failed=True, error="ConditionalCheckFailedException")
    assert remedy_for(Finding(Trial("cut-after", call, 1), Run(), [])) == remedy


def test_a_call_without_a_known_line_is_placed_by_its_whole_statement():
    statement = json.dumps({"Statement": 'DELETE FROM "orders" WHERE pk = ?'})
    finding = Finding(Trial("cut-after", Call("1", "ExecuteStatement", statement), 1), Run(), [])
    assert place_of(finding.trial.call) == f"ExecuteStatement with {statement.strip('{}')}"
