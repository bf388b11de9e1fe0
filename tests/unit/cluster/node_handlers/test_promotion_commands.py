"""A promotion fails all work over, and verifies effects unless protected mode was on."""

from dataclasses import replace

import pytest

from molecule.cluster.rules import standby_protection
from molecule.cluster.rules.executions.data_loss_window import LOST_DOCUMENT
from molecule.cluster.state.command_outcome import Applied
from molecule.cluster.state.execution import ensure_progress
from molecule.cluster.views import promotion_views
from molecule.model.naming.idempotency_keys import make_key
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import NOW_MS, Replica, reason, stored
from tests.unit.cluster.node_handlers.test_restore_commands import check

OLD_KEY = make_key(NOW_MS + 1, bytes(10))


def with_standby(protection: str) -> Replica:
    replica = Replica()
    replica.say(declare_standby=wire.DeclareStandby(active="primary", standby="dc2"))
    replica.register("s1", slots=4, voter=True, location="dc2")
    replica.say(set_standby_protection=wire.SetStandbyProtection(mode=protection))
    replica.intend("sending", replica.start("sending"), "pay")
    replica.start("running")
    replica.submit("pending", input=stored("a" * 64))
    return replica


def promote(replica: Replica, location: str = "dc2", *, unprotected: bool = False) -> None:
    at_ms = replica.at_ms + 2_000
    former = [wire.FormerReplica(node="n1" if location == "dc2" else "s1")]
    command = wire.PromoteStandby(
        location=location, at_ms=at_ms, unprotected=unprotected, former=former
    )
    assert replica.say(promote_standby=command) == Applied(at_ms)
    check(replica)
    replica.at_ms = at_ms + 1


def verified(replica: Replica) -> set[str]:
    executions = replica.state.executions.values()
    return {each.id for each in executions if each.progress and each.progress.assume}


def test_protected_mode_doubts_only_effects_in_flight() -> None:
    replica = with_standby("on")
    old_token = replica.execution("running").token
    promote(replica)

    assert isinstance(replica.submit("new"), Applied)
    assert isinstance(replica.submit("retry", idempotency_key=OLD_KEY), Applied)
    assert verified(replica) == set()
    assert replica.execution("sending").state == "WAITING"
    assert isinstance(replica.assign("running", "s1"), Applied)
    assert reason(replica.end("running", old_token).outcomes[0]) == "stale_token"
    assert standby_protection.mode(replica.state) == "suspended"
    promotion = replica.state.generation.promotion
    assert promotion is not None
    report = promotion_views.report(replica.state, promotion, {"a" * 64})
    assert (report["in_doubt"], report["window_ms"]) == (["sending"], 2_000)
    assert report["executions_without_documents"] == ["pending"]


@pytest.mark.parametrize(("protection", "unprotected"), [("off", False), ("on", True)])
def test_without_protection_all_work_is_verified(protection: str, *, unprotected: bool) -> None:
    replica = with_standby(protection)
    intents = ensure_progress(replica.execution("sending")).intents
    intents.update({key: replace(each, resolution="not_done") for key, each in intents.items()})
    promote(replica, unprotected=unprotected)

    replica.submit("new")
    assert verified(replica) == {"sending", "running", "pending", "new"}
    assert [intent.is_in_doubt for intent in intents.values()] == [True]
    assert reason(replica.submit("retry", idempotency_key=OLD_KEY)) == "too_old"
    assert isinstance(replica.assign("pending", "s1"), Applied)


def test_a_protected_promotion_keeps_the_caution_of_an_earlier_unprotected_one() -> None:
    replica = with_standby("off")
    promote(replica)
    replica.say(set_standby_protection=wire.SetStandbyProtection(mode="on"))
    promote(replica, "primary")

    replica.submit("new")
    assert "new" in verified(replica)
    assert reason(replica.submit("retry", idempotency_key=OLD_KEY)) == "too_old"


@pytest.mark.parametrize(("error", "state"), [(LOST_DOCUMENT, "HELD"), ("other", "FAILED")])
def test_an_execution_without_its_document_is_held(error: str, state: str) -> None:
    replica = with_standby("on")
    promote(replica)
    replica.assign("pending", "s1")
    execution = replica.execution("pending")

    replica.end("pending", execution.token, "FAILED", error=f"not_found: {error} aaaa")

    assert execution.state == state
    check(replica)


@pytest.mark.parametrize(
    ("protection", "may_have_run", "is_late", "is_verified"),
    [
        ("on", False, False, False),
        ("on", True, False, True),
        ("on", False, True, True),
        ("off", False, False, True),
    ],
)
def test_an_import_keeps_its_key_and_its_repair_is_verified_if_it_may_have_run(
    protection, may_have_run, is_late, is_verified
) -> None:
    old, replica = with_standby(protection), with_standby(protection)
    accepted = old.submit("lost", idempotency_key=OLD_KEY, body_digest="order")
    assert (standby_protection.INPUT_FACT in accepted.facts) == (protection == "on")
    promote(replica)
    replica.at_ms += replica.state.bounds.dedup_window_ms if is_late else 0
    imported = wire.ImportedExecution(
        body_fingerprint=old.execution("lost").body_digest,
        may_have_run=may_have_run,
        state="FAILED",
        is_open=True,
        effects=b"{}",
    )
    replica.submit("lost", idempotency_key=OLD_KEY, body_digest="", imported=imported)
    assert replica.state.ended["lost"].state == "FAILED"
    replica.submit("repair", origin="lost", came_at_ms=NOW_MS + 1)
    assert ("repair" in verified(replica)) == is_verified
    assert replica.state.repairs["lost"].may_have_duplicate == (may_have_run or is_late)
    check(replica)
    retry = replica.submit("retry", idempotency_key=OLD_KEY, body_digest="order")
    assert retry.facts["execution"] == "lost"
    assert retry.facts["repeated"]
    assert (
        reason(replica.submit("other", idempotency_key=OLD_KEY, body_digest="x")) == "key_conflict"
    )
