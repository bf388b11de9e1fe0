"""Events between sites are unreadable at the hub, and never reach a site that took the name."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from molecule.access.policy import ADMIN
from molecule.hybrid.events import batches
from molecule.hybrid.events.delivery import Delivery
from molecule.hybrid.events.hub_router import HubRouter
from molecule.hybrid.events.receiver import EventReceiver
from molecule.hybrid.events.recipient_api import RecipientApi
from molecule.hybrid.link import site_encryption
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.records import SITES
from molecule.hybrid.residency import Residency
from molecule.model.errors import WrongState
from molecule.model.hybrid import events
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.settings.hybrid_settings import SiteSettings
from tests.unit.hybrid.events.replicas import OUTBOX

TO_WEST = OUTBOX._replace(target=OUTBOX.target._replace(site="west"))


class Network:
    """Sends events from `east` to `west`, and records the calls that the hub receives."""

    def __init__(self, start, hub, east):
        self.start, self.hub, self.east, self.seen = start, hub, east, b""
        router, table = HubRouter(hub, None), hub.calls.from_sites
        table.serve(events.GET_RECIPIENT, router.describe)
        table.serve(events.DELIVER_EVENTS, router.route)
        table.serve(events.DELIVER_ENCRYPTED, router.route_encrypted)
        self._handle, table.handle = table.handle, self._record
        self.delivery = Delivery(east, None)

    async def _record(self, site, call):
        self.seen += call.SerializeToString()
        return await self._handle(site, call)

    async def enrol_west(self):
        async def accept(batch):
            assert batch.sender == "east"
            return west.replica.receive(batch)

        self.west = west = self.start("west")
        west.residency, receiver = Residency(west.config.site), EventReceiver(west)
        receiver.accept = accept
        west.calls.from_hub.serve(events.DELIVER_EVENTS, receiver.at_site)
        west.calls.from_hub.serve(events.DELIVER_ENCRYPTED, receiver.encrypted_at_site)
        await west.connect(token=await self.hub.token("west"))

    async def pin(self):
        key = await site_encryption.own_public_key(self.west)
        self.east.config.site = SiteSettings(pinned_keys={"west": key})

    async def send(self, *values):
        """Add events to the outbox, try one delivery, and return its refusal."""
        for value in values:
            self.east.replica.send(value, site="west", key=f"key of {value}")
        batch = batches.next_batch(self.east.state(), TO_WEST)
        receipt = await self.delivery.deliver(TO_WEST, batch)
        self.east.replica.acknowledge(batch, receipt)
        return receipt.refusal


@pytest.fixture
async def net(start, hub, site):
    network = Network(start, hub, site)
    await network.enrol_west()
    return network


async def test_the_hub_sees_no_document_even_when_the_key_changes(net):
    assert await net.send("patient-1") == ""
    assert net.west.replica.take_inbox() == ["patient-1"]
    await net.enrol_west()
    assert [await net.send("patient-2"), await net.send()] == ["site_changed", ""]
    assert net.west.replica.take_inbox() == ["patient-2"]
    assert b"patient" not in net.seen


async def test_events_wait_while_the_hub_reports_no_key(net):
    record = net.hub.records.get(SITES, "west")
    await commit(net.hub, SITES.put("west", replace(record, encryption_key="")))
    assert await net.send("patient") == "encryption_required"
    assert b"patient" not in net.seen
    assert net.east.replica.figures().depth == 1


async def test_neither_the_hub_nor_the_receiver_takes_unencrypted_events_of_a_site(net):
    net.east.replica.send(1, site="west")
    batch = batches.next_batch(net.east.state(), TO_WEST).model_copy(update={"sender": "east"})
    at_hub = await net.east.calls.call(HUB, events.DELIVER_EVENTS, batch)
    at_receiver = await net.hub.calls.call("west", events.DELIVER_EVENTS, batch)
    assert at_hub.refusal == at_receiver.refusal == "encryption_required"
    assert await net.send() == ""
    assert net.west.replica.take_inbox() == [1]


async def test_events_wait_while_the_hub_has_another_key(net):
    record = net.hub.records.get(SITES, "west")
    other = replace(record, encryption_key=site_encryption.generate()[1])
    await commit(net.hub, SITES.put("west", other))
    assert await net.send(1) == "cannot_decrypt"
    await net.pin()
    net.seen = b""
    assert await net.send() == "key_mismatch"
    assert b"events.deliver" not in net.seen
    await commit(net.hub, SITES.put("west", record))
    assert await net.send() == ""
    assert net.west.replica.take_inbox() == [1]


@pytest.mark.parametrize(
    ("action", "expected"), [("deliver", ["old", "new"]), ("discard", ["new"])]
)
async def test_events_for_a_removed_site_wait_for_a_decision(net, action, expected):
    await net.send("delivered")
    await net.hub.act("remove_site", "west")
    assert await net.send("old") == "unknown_site"
    await net.enrol_west()
    net.east.replica.at_ms += 3_600_000
    assert await net.send("new") == "site_replaced"
    call = SimpleNamespace(
        actor=ADMIN, name="/".join(TO_WEST.queue), arguments={"action": action}, within_s=30
    )
    assert (await RecipientApi(net.east)._resolve(call))["events"] == 1
    with pytest.raises(WrongState):
        await RecipientApi(net.east)._resolve(call)
    assert await net.send() == ""
    assert net.west.replica.take_inbox() == expected
    assert net.east.replica.figures().missing == 0
