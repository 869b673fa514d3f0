"""Which answers with the status of success do not acknowledge a write."""

from email.message import Message

import msgspec
import pytest

from loadgen.journey.answers import Answer
from loadgen.journey.usual_answer import UsualAnswer


def answer(text):
    """A redirect if the text is a path or a URL, and else a body."""
    if text.startswith(("/", "http")):
        return Answer("http://shop/orders", 302, Message(), "", text)
    return Answer("http://shop/orders", 200, Message(), text)


@pytest.mark.parametrize(
    ("usual", "later", "is_refusal"),
    [
        (("/orders", "/orders"), "/orders/new?error=not-saved", True),
        (("/orders", "/orders"), "/oops", True),
        (("/orders", "/orders"), "/orders?error=1", True),
        (("/orders/1", "/orders/2"), "/orders/new", True),
        (("/orders/1", "/orders/2"), "https://production.invalid/orders/10/", False),
        (("/notes/abc", "/notes/def"), "/notes/ghi", False),
        (("/orders/page/1", "/orders/page/1"), "/orders/page/2?saved=yes", False),
        (('{"id": 1}', '{"id": 2}'), '{"errors": [{"message": "no database"}], "data": null}', True),
        (('{"ok": true}', '{"ok": true}'), '{"ok": false}', True),
        (('{"id": 1}', '{"id": 2}'), '{"id": 3, "errors": []}', False),
        (('{"error": "none"}', '{"error": "none"}'), '{"error": "none"}', False),
        (("<p>Saved", "<p>Saved"), "<ul class=errorlist><li>Try again</ul>", True),
        (("<p>Saved", "<p>Saved"), "<p>Saved: error handling<div class=error></div>", False),
    ],
)
def test_an_answer_is_compared_with_those_of_the_proof(usual, later, is_refusal):
    learned = UsualAnswer.of(*map(answer, usual))
    handed_over = msgspec.json.decode(msgspec.json.encode(learned), type=UsualAnswer)
    assert bool(handed_over.deviation(answer(later))) == is_refusal
