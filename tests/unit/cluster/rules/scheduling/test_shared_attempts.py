"""Requests that share an attempt take one slot, and each still ends exactly once and in order."""

import random

import orjson
import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants import state_checks
from molecule.model.records.record_labels import InputKey
from molecule.model.runtime.versions import version_traits
from molecule.wire.v1 import commands_pb2 as wire
from molecule.wire.v1.write_log_pb2 import ClaimWrites, WriteEntry
from tests.unit.cluster.builders import Replica, reason

KEY = InputKey([["id"]], is_exact=True, is_required=False)
TRAITS = [version_traits.SHARES_REQUESTS, version_traits.ORDERS_WRITES, KEY.trait()]


class Shop(Replica):
    def __init__(self, *, traits=TRAITS, failover="", **more):
        super().__init__(**more)
        self.deploy("hook", traits=traits, failover=failover)

    def commit(self, *commands):
        result = super().commit(*commands)
        assert not result.changes.alarms
        assert state_checks.violations(self.state) == []
        return result

    def post(self, **records):
        """Accept a request of each name for its record, in one entry."""
        hint = wire.PlacementHint(node="n1", incarnation=self.state.nodes["n1"].incarnation)
        fields = {"process": "hook", "hint": hint, "shares_attempt": True}
        requests = (
            self.submission(name, input=wire.Payload(inline=orjson.dumps([{"id": id_}])), **fields)
            for name, id_ in records.items()
        )
        return self.commit(*(wire.Command(version=1, submit_execution=one) for one in requests))

    def states(self):
        return {one.id: one.state.value for one in self.state.executions.values()}

    def cancel(self, name):
        return self.say(cancel_execution=wire.CancelExecution(execution=name))

    def restart(self):
        machine = self.machine
        position = {"index": machine.index, "term": 1, "rolling_hash": machine.rolling_hash}
        self.machine = StateMachine.restore(list(machine.rows()), **position)


def test_a_group_takes_one_slot_and_a_repeated_record_waits_for_its_turn():
    shop = Shop(slots=1)
    shop.post(a=1, b=2, c=2, d=3)
    assert shop.states() == {"a": "ASSIGNED", "b": "ASSIGNED", "c": "PENDING", "d": "ASSIGNED"}
    assert list(shop.state.nodes["n1"].held) == ["a"]
    assert reason(shop.assign("c", "n2")) == "key_held"
    shop.end("b", shop.execution("a").token)
    assert not reason(shop.assign("c", "n2"))


def test_a_later_entry_cannot_join_an_attempt_that_may_have_started():
    shop = Shop()
    shop.post(a=1, b=2)
    shop.post(c=3, d=4)
    assert [shop.execution(name).carrier for name in "abcd"] == ["", "a", "", "c"]


def test_an_unfinished_request_continues_its_attempt_alone():
    shop = Shop()
    shop.post(a=1, b=2)
    token = shop.execution("a").token
    shop.end("a", token)
    assert reason(shop.end("b", token).outcomes[0]) == "stale_token"
    shop.assign("b")
    alone = shop.execution("b")
    assert (alone.attempts, alone.progress.is_unheard, alone.token > token) == (1, True, True)


@pytest.mark.parametrize(("failover", "left"), [("resume", "PENDING"), ("fail", None)])
def test_each_request_follows_the_failover_policy(failover, left):
    shop = Shop(failover=failover)
    shop.post(a=1, b=2, c=3)
    shop.restart()
    shop.register("n1", life="2")
    assert [shop.states().get(name) for name in "abc"] == [left] * 3
    assert shop.state.totals["moved"] == 3


def test_the_requests_of_a_cancelled_carrier_wait_until_its_owner_cannot_write():
    shop = Shop()
    shop.post(a=1, b=2)
    shop.cancel("a")
    assert shop.states() == {"b": "WAITING"}
    assert shop.execution("b").wait_until_ms == shop.state.time_ms + shop.state.lease_hold_ms


def test_a_cancelled_request_keeps_its_record_until_the_attempt_reports():
    shop = Shop()
    shop.post(a=1, b=2, c=2)
    shop.cancel("b")
    assert reason(shop.assign("c")) == "key_held"
    shop.end("b", shop.execution("a").token)
    assert not reason(shop.assign("c"))


def test_an_exclusive_attempt_locks_the_records_of_all_its_requests():
    shop = Shop()
    shop.post(a=1, b=2)
    answers = []
    for name, id_ in (("same", 2), ("other", 3)):
        content = wire.Payload(inline=orjson.dumps([{"id": id_}]))
        token = shop.start(name, process="hook", input=content, concurrency_key=name)
        claim = ClaimWrites(
            execution=name, token=token, claim=WriteEntry(number=1, records=b"r" * 8)
        )
        answers.append(shop.say(claim_writes=claim).facts["answer"])
    assert answers == ["busy", "granted"]


def test_nothing_is_shared_before_an_upgrade_is_finalized():
    shop = Shop(rules=12)
    shop.post(a=1, b=2)
    assert list(shop.state.nodes["n1"].held) == ["a", "b"]


@pytest.mark.parametrize("seed", range(12))
def test_any_history_keeps_the_invariants_and_survives_restarts(seed):
    chance, traits = random.Random(seed), TRAITS[: 2 + seed % 2]
    shop, twin, count = Shop(traits=traits), Shop(traits=traits), 0
    for step in range(30):
        live, roll = list(shop.state.executions.values()), chance.random()
        one = chance.choice(live) if live else None
        records = {f"e{count + n}": chance.randrange(8) for n in range(chance.randrange(1, 5))}
        name, token = (one.id, one.token) if one else ("", 0)
        end = chance.choice(["COMPLETED", "COMPLETED", "FAILED", "PENDING"])
        for each in (shop, twin):
            each.at_ms += 500
            if not name or roll < 0.3:
                each.post(**records)
            elif roll < 0.7:
                each.end(name, token, end)
            elif roll < 0.85:
                each.assign(name, "n2")
            elif roll < 0.95:
                each.cancel(name)
            else:
                each.register("n1", life=f"life {step}")
        count += len(records)
        twin.restart()
        assert twin.machine.state_hash() == shop.machine.state_hash()
