"""Conformance of the triggers whose source is the cluster itself."""

import pytest

from molecule.component.clients.queue_clients import QueuedItem
from molecule.model.naming import site_addresses
from molecule.sdk import testing as kit

NO_LOGIN = {"trigger_login": "The trigger has no connection."}


@pytest.mark.parametrize("type_", ["queue", "site"])
class TestQueues(kit.Conformance):
    triggers = ("queue", "site")
    not_applicable = {
        **NO_LOGIN,
        "gap": "An item stays queued until it is submitted. A site's outbox has its own alert.",
        "duplicate": "One log entry removes an item and submits it, so it is never read again.",
    }

    async def read(self, type_, values):
        queue, config = "parcels", "{type: queue, queue: parcels}"
        if type_ == "site":
            queue, config = site_addresses.inbox("late"), "{type: site, from: [east]}"
            values = [{"site": "east", "environment": "dev", "value": each} for each in values]
        items = {n: QueuedItem(n, value, "key", 1000) for n, value in enumerate(values, start=1)}
        return await kit.run_trigger(None, config, kit.FakeCluster(queues={queue: items}))

    async def round_trip(self, type_):
        values = [kit.SAMPLE_BYTES, {kit.SAMPLE_TEXT: 2**53 + 1}]
        yield kit.RoundTrip(values, (await self.read(type_, values)).values())

    async def order(self, type_):
        yield kit.Order(await self.read(type_, [1, 2, 3]), [1, 2, 3])


class TestRequests(kit.Conformance):
    triggers = ("manual", "called", "mcp")
    not_applicable = {
        **NO_LOGIN,
        "round_trip": "The trigger reads nothing, because the caller supplies the documents.",
        "gap": "No source retains requests.",
        "duplicate": "The caller receives the response to a repeated request.",
        "order": "Independent requests have no order.",
    }


class TestClusterEvents(kit.Conformance):
    triggers = ("schedule", "process")
    not_applicable = {
        **NO_LOGIN,
        "round_trip": "The cluster creates the documents.",
        "gap": "No source discards events. A schedule counts the times that its policy skips.",
        "duplicate": "No sender can repeat an event.",
        "order": "The events are not updates to a key.",
    }
