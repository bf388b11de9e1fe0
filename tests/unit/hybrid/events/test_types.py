"""A document keeps its types from `site.send` to the `site` trigger."""

import pytest

from molecule.component.clients.queue_clients import QueuedItem
from molecule.model.codec import shared_values
from molecule.model.errors import InvalidInput
from molecule.model.hybrid.events import EventBatch
from molecule.triggers.internal.site import Site
from tests.fakes.keyed_execution import KeyedExecution
from tests.generated.test_container_types import SCALARS, UNTAGGABLE, a_process_of, a_row, described
from tests.unit.hybrid.events.replicas import INBOX, EventReplica

ROWS = tuple(a_row(number, *value) for number, value in enumerate(SCALARS + UNTAGGABLE))


@pytest.fixture
def batch():
    sender, process = EventReplica(), a_process_of(["site.send, site: hub, process: orders"])
    assert KeyedExecution(sender, "e1", process, ROWS).run().state == "COMPLETED"
    sender.machine = sender.snapshot()
    return EventBatch.model_validate_json(sender.batch().model_dump_json())


def received(batch, **options):
    receiver, trigger = EventReplica(**options), object.__new__(Site)
    assert not receiver.receive(batch).refusal
    for stored in receiver.snapshot().state.item_queues[INBOX].items.values():
        value, types = shared_values.decode_item(stored.value, stored.tags)
        item = QueuedItem(stored.serial, value, "", 0, types)
        yield ROWS[0].with_value(trigger.value(item), trigger.types(item))


def test_types_arrive_and_do_not_count_against_the_size_limit(batch):
    limit = max(len(event.value) for event in batch.events)
    for one, row in zip(received(batch, queue_item_bytes_max=limit), ROWS, strict=True):
        assert described(one.value, one.declared) == described(row.value, row.declared)


@pytest.mark.parametrize(
    "tags",
    ["[", "1", "[]", '[""]', '["","v"]', '["",-1,"date"]', '"{"', r'"{\"v\":1}"', '"","a",""'],
)
def test_malformed_tags_are_refused(batch, tags):
    event = batch.events[0].model_copy(update={"tags": tags})
    with pytest.raises(InvalidInput, match="type tags"):
        EventReplica().receive(batch.model_copy(update={"events": (event,)}))
