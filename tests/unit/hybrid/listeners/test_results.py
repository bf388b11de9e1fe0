"""A site sends only what the caller sees, and the hub refuses what it cannot send on."""

import pytest

from molecule.hybrid.listeners import results
from molecule.model.errors import MoleculeError
from molecule.wire.v1 import door_pb2 as d

DOCUMENTS = b'[{"value":{"bed":7},"properties":{"file":"secret"}}]'
ANSWER = {"status": 201, "body": b"made"}


@pytest.mark.parametrize(
    ("fields", "waits", "expected"),
    [
        ({}, True, {"result": b'[{"value":{"bed":7}}]'}),
        ({"answer": ANSWER}, True, {"answer": ANSWER}),
        ({"answer": ANSWER}, False, {}),
    ],
)
def test_only_the_response_leaves_the_site(fields, waits, expected):
    result = d.SubmitResult(execution="e", error="secret", result=DOCUMENTS, **fields)
    shared = results.for_hub(result, waits=waits, bytes_max=100)
    assert shared == d.SubmitResult(execution="e", **expected)


def test_an_oversized_result_becomes_an_error_that_is_not_definite():
    shared = results.for_hub(d.SubmitResult(result=DOCUMENTS), waits=True, bytes_max=5)
    assert (shared.refused_http, shared.refused_definite, shared.result) == (502, False, b"")


@pytest.mark.parametrize(
    "sent",
    [
        [],
        [{"answer": {"status": 101}}],
        [{"answer": {"status": 200, "headers": [{"name": "content-length", "value": "1"}]}}],
        [{"answer": {"status": 200, "headers": [{"name": "x-a", "value": "1\r\nx-b: 2"}]}}],
        [{"execution": "e\n"}],
        [{"refused_code": "conflict", "refused_http": 302}],
    ],
)
def test_the_hub_refuses_a_malformed_reply(sent):
    with pytest.raises(MoleculeError, match="site east sent a malformed response"):
        results.from_site("east", d.SubmitReply(results=sent).SerializeToString(), count=1)
