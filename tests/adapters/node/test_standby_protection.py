"""The leader's side of protected mode."""

import asyncio
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from molecule.cli.client.polling import poll_until
from molecule.cluster.rules import standby_protection
from molecule.config import Limits
from molecule.hybrid.events.receiver import EventReceiver
from molecule.model.errors import Conflict, NoLeader, OutcomeUnknown
from molecule.node.leader import standby_barrier
from molecule.node.standby.document_confirmation import DocumentConfirmation
from molecule.node.standby.protection_api import next_mode
from molecule.node.workers.request_handler import WorkerStateReader
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from tests.adapters.node.one_node import ENVIRONMENT, one_node
from tests.unit.cluster.builders import Replica, reason
from tests.unit.cluster.state.test_operator_controls import restored
from tests.unit.hybrid.events.replicas import INBOX, EventReplica


class Standby:
    def __init__(self, node):
        self.is_reachable = True
        self.asked = []
        self.barrier = standby_barrier.StandbyBarrier(
            state=lambda: node.state,
            until_stored=self._until_stored,
            epoch=lambda: node.state.epoch,
            now_ms=node.now_ms,
            proposer=node.proposer,
            limits=Limits(standby_wait_ms_max=10),
        )

    async def _until_stored(self, index):
        self.asked.append(index)
        if not self.is_reachable:
            await asyncio.Event().wait()


async def set_mode(node, mode):
    await node.commit_command(set_standby_protection=c.SetStandbyProtection(mode=mode))


def test_the_mode_is_stored_and_a_new_generation_suspends_it():
    replica = Replica()
    assert reason(replica.say(set_standby_protection=c.SetStandbyProtection(mode="x"))) == "invalid"
    for mode in ("on", "suspended", "off", "on"):
        replica.say(set_standby_protection=c.SetStandbyProtection(mode=mode))
        assert standby_protection.mode(restored(replica)) == mode
    state = replica.state
    state.generation = replace(state.generation, number=state.generation.number + 1)
    assert standby_protection.mode(state) == "suspended"


async def test_only_a_checkpoint_that_the_leader_and_the_standby_have_is_confirmed(tmp_path):
    async with one_node(tmp_path) as node:
        standby, token = Standby(node), await node.start("e1")
        await set_mode(node, "on")
        ask = w.StandbyAsk(execution="e1", token=token, sequence=1)
        with pytest.raises(NoLeader):
            await standby.barrier.ask(ask)
        checkpoint = c.RecordCheckpoint(execution="e1", token=token, sequence=1)
        for _ in ("first", "repeated"):
            outcome = await node.commit_command(record_checkpoint=checkpoint)
            assert outcome.facts["answer"] == "standby"
        assert (await standby.barrier.ask(ask)).stored
        assert standby.asked == [node.state.index]

        standby.is_reachable = False
        assert [(await standby.barrier.ask(ask)).stored for _ in range(3)] == [False] * 3
        assert len(standby.asked) == 2, "only the first effect of an outage waits"


@pytest.mark.parametrize("remedy", ["heal", "suspended", "off"])
async def test_executions_wait_until_the_standby_is_back_or_protection_ends(
    tmp_path, monkeypatch, remedy
):
    monkeypatch.setattr(standby_barrier, "_POLL_S", 0.001)
    async with one_node(tmp_path) as node, asyncio.TaskGroup() as group:
        standby, token = Standby(node), await node.start("e1")
        standby.is_reachable = False
        await set_mode(node, "on")
        end = c.EndAttempt(
            execution="e1", token=token, state="WAITING", reason="standby", wait_ms=1_000
        )
        await node.commit_command(end_attempt=end)
        node.at_ms += 60_000
        running = group.create_task(standby.barrier.run())

        async def has_probed():
            return len(standby.asked) > 2 or None

        async def is_pending():
            return node.state.executions["e1"].state == "PENDING" or None

        await poll_until(has_probed, what="probes", within_s=60, pause_s=0.01)
        assert (standby_protection.waiting(node.state), len(node.state.waits)) == (1, 0)
        if remedy == "heal":
            standby.is_reachable = True
        else:
            await set_mode(node, remedy)
        await poll_until(is_pending, what="the release", within_s=60, pause_s=0.01)
        assert standby_protection.waiting(node.state) == 0
        running.cancel()


@pytest.mark.parametrize(
    ("current", "wanted", "force", "result"),
    [
        ("off", "on", False, None),
        ("suspended", "on", True, None),
        ("on", "off", False, None),
        ("on", "off", True, "suspended"),
        ("suspended", "off", True, "suspended"),
        ("suspended", "off", False, "off"),
        ("off", "off", True, "off"),
    ],
)
def test_an_unreachable_standby_limits_the_changes_of_mode(current, wanted, force, result):
    assert next_mode(current, wanted, has_standby=True, is_reachable=True, force=force) == wanted
    cut_off = {"has_standby": True, "is_reachable": False, "force": force}
    if result is None:
        with pytest.raises(Conflict, match="unreachable"):
            next_mode(current, wanted, **cut_off)
    else:
        assert next_mode(current, wanted, **cut_off) == result


async def test_input_is_acknowledged_only_when_the_standby_has_it_or_protection_ends(tmp_path):
    async with one_node(tmp_path) as node:
        standby = Standby(node)
        reader = WorkerStateReader(lambda: node.state, lambda: asyncio.sleep(0))
        assert not (await reader.group("file")).standby_index
        await set_mode(node, "on")
        ask, index = standby.barrier.ask, (await reader.group("file")).standby_index
        await standby_barrier.confirm_input(ask, index, within_s=60)
        assert standby.asked == [node.state.index]
        with pytest.raises(NoLeader):
            await ask(w.StandbyAsk(input_index=index + 1))

        standby.is_reachable = False
        with pytest.raises(OutcomeUnknown, match="same idempotency key"):
            await standby_barrier.confirm_input(ask, index, within_s=0.05)
        await set_mode(node, "suspended")
        await standby_barrier.confirm_input(ask, index, within_s=60)


async def test_a_site_gets_no_receipt_until_the_standby_has_its_event(tmp_path):
    site = EventReplica()
    site.send("order")
    async with one_node(tmp_path) as node:
        standby = Standby(node)
        description = AsyncMock(return_value={"site_senders": ["*"]})
        context = SimpleNamespace(
            state=lambda: node.state,
            forwarder=node.forwarder,
            sources=SimpleNamespace(package=AsyncMock(), describe=description),
            config=SimpleNamespace(limits=Limits(standby_wait_ms_max=50)),
            ask_standby=standby.barrier.ask,
        )
        batch = site.batch().model_copy(update={"environment": ENVIRONMENT})
        await set_mode(node, "on")
        standby.is_reachable = False
        for _ in ("first", "repeated"):
            with pytest.raises(OutcomeUnknown):
                await EventReceiver(context).accept(batch)

        healed = Standby(node)
        context.ask_standby = healed.barrier.ask
        context.config.limits = Limits(standby_wait_ms_max=60_000)
        site.acknowledge(site.batch(), await EventReceiver(context).accept(batch))
        assert healed.asked == [node.state.index]
        assert site.batch() is None
        inbox = node.state.item_queues[INBOX._replace(environment=ENVIRONMENT)]
        assert len(inbox.items) == 1


async def test_input_waits_for_its_documents_on_a_majority_of_the_standby():
    state = Replica().state
    state.documents["input"] = SimpleNamespace(since_index=5)
    state.documents["later"] = SimpleNamespace(since_index=6)
    stored = {"s1": {"input"}, "s2": set(), "s3": set()}

    async def has_all(replica, digests):
        return stored[replica].issuperset(digests)

    documents = DocumentConfirmation(
        state=lambda: state, standby=lambda: list(stored), has_all=has_all
    )
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(documents.until_stored(5), 0.1)
    stored["s3"].add("input")
    await asyncio.wait_for(documents.until_stored(5), 60)
