"""A cancelled execution keeps its queue items and claims while a request may be in flight."""

from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica, reason
from tests.unit.cluster.node_handlers.test_restore_commands import check
from tests.unit.cluster.rules.executions.test_child_executions import begin, held, value
from tests.unit.cluster.rules.executions.test_stragglers import HOLD_MS, cancel, release


def holding(**settings):
    """Return a replica in which e1 holds an item and a claim, and the token of e1."""
    replica = Replica(slots=9, **settings)
    token = replica.start("e1")
    replica.put("e1", token, "put", "1")
    replica.take("e1", token, "take")
    replica.claim("e1", token, "claim")
    return replica, token


def taken_by_another(replica):
    check(replica)
    name = f"other {replica.state.index}"
    return replica.take(name, replica.start(name, "n2"), name).facts["value"]


def claimed_by_another(replica):
    check(replica)
    name = f"other {replica.state.index}"
    outcome = replica.claim(name, replica.start(name, "n2"), name)
    return reason(outcome) or outcome.facts["answer"]


def test_a_cancelled_execution_keeps_its_item_until_its_owner_has_stopped():
    replica, token = holding()
    cancel(replica)
    assert taken_by_another(replica) == "[]"
    replica.end("e1", token, "PENDING", reason="stopped")
    assert taken_by_another(replica) == "[1]"
    assert not replica.state.leftovers


def test_a_duplicate_is_neither_run_nor_dropped_while_a_cancelled_request_is_in_flight():
    replica, token = holding()
    replica.intend("e1", token, "pay")
    cancel(replica)
    replica.say(report_node_death=wire.ReportNodeDeath(node="n1", life="1"))
    assert claimed_by_another(replica) == "under_way"
    assert release(replica, token) == "too_early"
    replica.at_ms += 5_000 + HOLD_MS
    assert release(replica, token) == ""
    assert claimed_by_another(replica) == "claimed"


def test_a_parent_keeps_its_item_until_its_last_child_has_stopped():
    replica, token = holding()
    parts = [value(begin(replica, "e1", token, key)) for key in ("a", "b")]
    tokens = {"e1": token, **{part: held(replica, part) for part in parts}}
    cancel(replica)
    for name, its_token in tokens.items():
        assert taken_by_another(replica) == "[]"
        replica.end(name, its_token, "PENDING", reason="stopped")
    assert taken_by_another(replica) == "[1]"


def test_a_retry_that_completes_takes_over_the_claim():
    replica, token = holding()
    cancel(replica)
    retry = replica.start("retry", origin="e1")
    replica.claim("retry", retry, "claim")
    replica.end("retry", retry)
    replica.end("e1", token, "PENDING", reason="stopped")
    assert claimed_by_another(replica) == "duplicate"


def test_an_execution_that_its_owner_fails_releases_at_once():
    replica, token = holding()
    replica.end("e1", token, "FAILED")
    assert claimed_by_another(replica) == "claimed"


def test_older_rules_release_at_once():
    replica, _ = holding(rules=7)
    cancel(replica)
    assert (taken_by_another(replica), claimed_by_another(replica)) == ("[1]", "claimed")


def test_only_the_last_owner_can_keep_the_claim_of_a_row_delivered_before_a_cancellation():
    replica, token = holding()
    cancel(replica)
    (claim,) = replica.state.claims.values()
    for sender, rejection in ((token + 1, True), (token, False), (token, False)):
        keep = wire.ClaimKeySet(
            execution="e1", token=sender, stage="keep", effects=claim.effect, window_ms=60_000
        )
        assert bool(reason(replica.say(claim_key_set=keep))) == rejection
    replica.end("e1", token, "PENDING", reason="stopped")
    assert claimed_by_another(replica) == "duplicate"
    replica.at_ms += 60_001
    assert claimed_by_another(replica) == "claimed"
