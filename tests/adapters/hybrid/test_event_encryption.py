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
from molecule.model.settings.security_settings import SecuritySettings
from molecule.node.clocks.cluster_clock import wall_ms
from tests.unit.hybrid.events.replicas import OUTBOX

TO_WEST = OUTBOX._replace(target=OUTBOX.target._replace(site="west"))
REGULATED = SecuritySettings(profile="regulated")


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

    def downgrade(self, name):
        """Remove the calls that the previous release lacks."""
        table = self.hub.calls.from_sites if name == "hub" else self.west.calls.from_hub
        for method in (events.GET_RECIPIENT, events.DELIVER_ENCRYPTED):
            table._entries.pop(method.name, None)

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

    async def send_as_previous_release(self, value):
        self.east.replica.send(value, site="west")
        batch = batches.next_batch(self.east.state(), TO_WEST)
        return (await self.east.calls.call(HUB, events.DELIVER_EVENTS, batch)).refusal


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


@pytest.mark.parametrize("old", ["hub", "west"])
async def test_the_previous_release_receives_unencrypted_events(net, old):
    net.downgrade(old)
    assert await net.send("patient") == ""
    assert net.west.replica.take_inbox() == ["patient"]
    assert b"patient" in net.seen


@pytest.mark.parametrize(
    ("old", "strict"),
    [("hub", "pin"), ("west", "pin"), ("hub", "east"), ("west", "east"), ("west", "hub")],
)
async def test_a_pin_or_the_regulated_profile_prevents_the_fallback(net, old, strict):
    net.downgrade(old)
    if strict == "pin":
        await net.pin()
    else:
        getattr(net, strict).config.security = REGULATED
    assert await net.send("patient") == "encryption_required"
    assert b"patient" not in net.seen
    assert net.east.replica.figures().depth == 1


@pytest.mark.parametrize("strict", ["hub", "west"])
async def test_only_a_regulated_cluster_refuses_a_sender_of_the_previous_release(net, strict):
    assert await net.send_as_previous_release(1) == ""
    getattr(net, strict).config.security = REGULATED
    assert await net.send_as_previous_release(2) == "encryption_required"
    assert await net.send() == ""
    assert net.west.replica.take_inbox() == [1, 2]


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


async def test_the_hub_holds_them_for_a_sender_of_the_previous_release(net):
    await net.hub.act("remove_site", "west")
    await net.enrol_west()
    replica = net.east.replica
    replica.at_ms = replica.state.time_ms = wall_ms() - 3_600_000
    assert await net.send_as_previous_release("old") == "site_replaced"
    replica.purge(TO_WEST.queue)
    replica.at_ms = wall_ms()
    assert await net.send_as_previous_release("new") == ""
