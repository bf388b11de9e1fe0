"""Idempotency keys, claims and table rows that exceed their share of memory."""

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants import state_checks
from molecule.cluster.rules.scheduling import quotas
from molecule.cluster.state.command_outcome import Rejected
from molecule.cluster.state.records.key_table import TableName
from molecule.cluster.views import key_table_views
from molecule.model.encoding.key_sets import claim_key
from molecule.model.errors import DamagedData, DiskFailed
from molecule.model.naming.idempotency_keys import make_key
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica, reason

HOUR_MS = 3_600_000
STOCK = TableName(ENVIRONMENT, "stock")


def restart(replica):
    """Continue from the rows that were marked as changed. Call it once in a test."""
    replica.commit()
    before = replica.machine
    rows = before.take_dirty().rows
    replica.machine = StateMachine.restore(rows, index=before.index, term=1, rolling_hash=b"")
    assert replica.machine.state_hash() == before.state_hash()
    assert state_checks.violations(replica.state) == []


def finish(replica, *names, state="COMPLETED", **fields):
    for name in names:
        replica.end(name, replica.start(name, **fields), state)


def resend(replica, original, name="again", **fields):
    outcome = replica.submit(name, idempotency_key=f"key of {original}", **fields)
    return reason(outcome) or outcome.facts["execution"]


def claims(replica, name, keys):
    token = replica.start(name)
    outcomes = [replica.claim(name, token, f"{name}/{key}", key) for key in keys]
    replica.end(name, token)
    return [one.facts.get("answer") or one.facts["limit"] for one in outcomes]


def edit(replica, key, action="put", **fields):
    change = wire.TableChange(table="stock", key=key, action=action, **{"value": "1", **fields})
    return replica.say(edit_table=wire.EditTable(environment=ENVIRONMENT, change=change))


def listed(replica):
    rows, cursor = [], ""
    while cursor is not None:
        page, cursor = key_table_views.list_rows(replica.state, STOCK, after=cursor, limit=2)
        rows += page
    return [(row["key"], row["value"]) for row in rows]


def test_a_key_lasts_for_exactly_its_window_however_many_follow():
    replica = Replica(dedup_keys_max=1)
    finish(replica, "e1", "e2", "e3")
    restart(replica)
    replica.at_ms += HOUR_MS
    assert list(replica.state.ended) == ["e3"]
    assert resend(replica, "e1") == "e1"
    assert resend(replica, "e1", body_digest="other") == "key_conflict"
    replica.at_ms += 1
    assert resend(replica, "e1") == "again"
    assert replica.state.keyed.total == 0


def test_a_redelivered_event_renews_its_stored_key():
    replica = Replica(dedup_keys_max=1)
    finish(replica, "e1", "e2")
    for _ in range(3):
        replica.at_ms += HOUR_MS - 1
        assert resend(replica, "e1", names_event=True) == "e1"


def test_a_generated_key_is_rejected_instead_of_stored():
    replica = Replica(dedup_keys_max=1)
    key = make_key(replica.at_ms, bytes(10))
    finish(replica, "e1", idempotency_key=key)
    finish(replica, "e2")
    assert reason(replica.submit("again", idempotency_key=key)) == "too_old"
    assert replica.state.keyed.total == 0


@pytest.mark.parametrize("erased_after_ms", [0, 2 * HOUR_MS])
def test_an_erased_key_is_unreadable_and_still_stops_a_repeat(erased_after_ms):
    replica = Replica()
    finish(replica, "e1", key_kept_ms=9 * HOUR_MS)
    replica.at_ms += erased_after_ms
    assert not reason(replica.say(erase_data=wire.EraseData(executions=["e1"])))
    replica.at_ms += 2 * HOUR_MS
    restart(replica)
    assert resend(replica, "e1") == "e1"
    assert not any(b"key of e1" in value for _, _, value in replica.machine.rows())


def test_a_stored_key_outlives_the_rerun_of_its_failed_execution():
    replica = Replica()
    finish(replica, "e1", state="FAILED", key_kept_ms=3 * HOUR_MS, rerun_failed_before_ms=1)
    replica.at_ms += 2 * HOUR_MS
    assert resend(replica, "e1", "e2", rerun_failed_before_ms=replica.at_ms) == "e2"
    assert replica.execution("e2").origin == "e1"
    replica.at_ms += 9 * HOUR_MS
    assert resend(replica, "e1", rerun_failed_before_ms=replica.at_ms) == "e2"
    replica.end("e2", replica.assign("e2").value)
    replica.at_ms += 2 * HOUR_MS
    assert resend(replica, "e1", rerun_failed_before_ms=replica.at_ms) == "e2"
    replica.at_ms += 2 * HOUR_MS
    assert resend(replica, "e1") == "again"


def test_stored_claims_stop_duplicates_until_they_expire():
    replica = Replica(claims_max=4)
    for keys in ("ab", "cd", "ef", "gh"):
        assert claims(replica, keys, keys) == ["claimed"] * 2
    restart(replica)
    assert len(replica.state.claims) <= 2
    assert claims(replica, "late", "abcdefgh") == ["duplicate"] * 8
    token = replica.start("retry")
    assert replica.claim("retry", token, "ab/a", "a").facts["answer"] == "claimed"
    replica.at_ms += 60_000
    assert claims(replica, "later", "ah") == ["claimed"] * 2
    assert replica.state.keyed.total == 0


def test_a_long_list_sees_stored_claims():
    replica = Replica(claims_max=1)
    claims(replica, "e1", "a")
    assert not replica.state.claims
    owner = {"execution": "e2", "token": replica.start("e2"), "scope": "s"}
    parts = [wire.DocumentRef(digest="d", size_bytes=1)]
    opened = replica.say(claim_key_set=wire.ClaimKeySet(stage="open", parts=parts, **owner))
    assert '"has_claims":true' in opened.facts["value"]
    entries = b"".join(claim_key(ENVIRONMENT, "s", key) + bytes(16) for key in "ba")
    checked = replica.say(claim_key_set=wire.ClaimKeySet(stage="check", entries=entries, **owner))
    assert checked.facts["value"] == '[[1,"e1","completed"]]'


@pytest.mark.parametrize("bounds", [{"table_rows_max": 2}, {"tables_bytes_max": 1}])
def test_stored_rows_behave_like_those_in_memory(bounds):
    replica = Replica(**bounds)
    for key in "abcdefg":
        assert not reason(edit(replica, key, unique={"mail": f"{key}@"}))
    assert reason(edit(replica, "a", unique={"mail": "g@"})) == "taken"
    assert reason(edit(replica, "g", condition="absent")) == "conflict"
    edit(replica, "g", value="2", condition="equals", expected="1", unique={"mail": "new@"})
    edit(replica, "a", value="3", unique={"mail": "g@"})
    edit(replica, "f", "delete")
    restart(replica)
    assert sorted(listed(replica)) == list(zip("abcdeg", (3, 1, 1, 1, 1, 2), strict=True))
    (view,) = key_table_views.list_tables(replica.state, "")
    assert (view["rows"], view["unique"]) == (6, ["mail"])
    assert quotas.storage_bytes(replica.state, ENVIRONMENT) == 50
    read = replica.change("e1", replica.start("e1"), "", action="get", by="mail", key="new@")
    assert read.facts["value"] == "2"
    for key in "abcdeg":
        edit(replica, key, "delete")
    assert (replica.state.key_tables, replica.state.keyed.total) == ({}, 0)


def test_a_full_store_refuses_new_keys_and_forgets_none():
    replica = Replica(stored_keys_max=2, table_rows_max=1, claims_max=2)
    finish(replica, "e1", key_kept_ms=9 * HOUR_MS)
    replica.at_ms += 2 * HOUR_MS
    edit(replica, "a")
    edit(replica, "b")
    restart(replica)
    assert edit(replica, "c") == Rejected("limit", {"limit": "stored_keys_max"})
    assert claims(replica, "e2", "ab") == ["claimed", "stored_keys_max"]
    assert resend(replica, "new", key_kept_ms=HOUR_MS) == "overloaded"
    assert resend(replica, "e1", key_kept_ms=HOUR_MS) == "e1"
    edit(replica, "b", value="2")
    assert listed(replica) == [("a", 1), ("b", 2)]


def test_finalizing_the_upgrade_lifts_the_limits_and_keeps_the_data():
    replica = Replica(rules=10, dedup_keys_max=2, claims_max=4, table_rows_max=1)
    assert claims(replica, "e1", "abcde") == [*["claimed"] * 4, "claims_max"]
    assert [reason(edit(replica, key)) for key in "ab"] == ["", "limit"]
    assert not any(table.startswith("keyed") for table, _, _ in replica.machine.rows())
    replica.say(activate_rules=wire.FinalizeUpgrade(rules=11))
    finish(replica, "e2", "e3")
    edit(replica, "b")
    restart(replica)
    assert claims(replica, "e4", "abcde") == [*["duplicate"] * 4, "claimed"]
    assert listed(replica) == [("a", 1), ("b", 1)]
    assert resend(replica, "e1") == "e1"


def test_a_failed_read_stops_the_replica_instead_of_rejecting_the_command():
    class BrokenDisk:
        def read(self, key):
            raise DiskFailed("I/O error")

        def between(self, *_):
            return []

    replica = Replica(table_rows_max=1)
    edit(replica, "a")
    edit(replica, "b")
    replica.state.keyed.disk = BrokenDisk()
    with pytest.raises(DamagedData, match="keyed store cannot be read: I/O error"):
        edit(replica, "c")
