"""A client with a wrong clock generates its keys from the cluster's time."""

import time

import httpx2
import pytest

from molecule.client import generated_keys, operations
from molecule.client.errors import Rejected
from molecule.client.failover import ApiResponse, Failover
from molecule.model.naming.idempotency_keys import created_at_ms

CLUSTER_MS = 1_700_000_000_000
PROBLEM = {"code": "too_old", "definite": False, "cluster_time_ms": CLUSTER_MS}


@pytest.fixture(autouse=True)
def wrong_clock(monkeypatch):
    monkeypatch.setattr(operations, "KEYS", generated_keys.KeyGenerator())
    monkeypatch.setattr(time, "time_ns", lambda: 5_000_000)


def test_a_rejected_key_is_generated_again_and_later_keys_are_right_at_once():
    call = operations.submit("greet", [1], 0, {})
    assert created_at_ms(next(call).key) == 5
    assert created_at_ms(call.throw(Rejected("submit", PROBLEM)).key) == CLUSTER_MS
    with pytest.raises(Rejected):
        call.throw(Rejected("submit", PROBLEM))
    assert created_at_ms(next(operations.submit("greet", [1], 0, {})).key) == CLUSTER_MS


@pytest.mark.parametrize(
    ("options", "was_sent_before"),
    [({"key": "mine"}, False), ({}, True)],
    ids=["the caller's key", "an earlier attempt may have been accepted"],
)
def test_a_key_that_may_have_been_used_is_never_replaced(options, was_sent_before):
    call = operations.submit("greet", [1], 0, options)
    failover = Failover(next(call))
    if was_sent_before:
        failover.record_error("n1", httpx2.ReadError("reset"))
    with pytest.raises(Rejected) as rejected:
        failover.record_response("n2", httpx2.Response(409, json=PROBLEM))
    with pytest.raises(Rejected):
        call.throw(rejected.value)


def test_a_batch_is_sent_again_only_if_none_of_it_was_accepted():
    rejected = {"idempotency_key": "k/0", "problem": PROBLEM}
    accepted = {"idempotency_key": "k/1", "execution": "e1", "state": "PENDING"}
    call = operations.submit_batch("greet", [1, 2], {})
    next(call)
    again = call.send(ApiResponse({"results": [rejected, rejected]}, 207))
    assert created_at_ms(again.key) == CLUSTER_MS

    call = operations.submit_batch("greet", [1, 2], {})
    next(call)
    with pytest.raises(StopIteration):
        call.send(ApiResponse({"results": [rejected, accepted]}, 207))
