"""Events reach an inbox once and in order, despite repeats, restores and full queues."""

import random

import pytest

from molecule.cluster.handlers.data import site_event_commands
from molecule.cluster.invariants import state_checks
from molecule.cluster.state.command_outcome import Applied, Rejected
from molecule.cluster.views import site_outbox_views
from molecule.hybrid.events import batches
from molecule.model.errors import InvalidInput
from molecule.model.hybrid.events import EventReceipt, SiteEvent
from molecule.model.settings.outbound_list import RECORD_KIND
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, reason
from tests.unit.hybrid.events.replicas import INBOX, OUTBOX, EventReplica


@pytest.fixture
def sender():
    return EventReplica()


@pytest.fixture
def receiver():
    return EventReplica()


def test_a_repeated_step_sends_one_event_with_its_key_and_sender(sender, receiver):
    token = sender.start("once")
    for _ in range(2):
        assert isinstance(sender.send_from("once", token, {"value": 1}, key="k"), Applied)
    assert reason(sender.send_from("once", token - 1, 2)) == "stale_token"
    sender.forward_to(receiver)
    (item,) = receiver.state.item_queues[INBOX].items.values()
    assert item.key == "k"
    assert item.value == f'{{"site":"plant","environment":"{ENVIRONMENT}","value":{{"value":1}}}}'


@pytest.mark.parametrize("seed", range(12))
def test_lost_repeated_and_late_messages_deliver_each_event_once_in_order(seed):
    rng = random.Random(seed)
    sender, receiver = EventReplica(queue_items_max=12), EventReplica(queue_items_max=5)
    sent, received, in_flight, receipts = [], [], [], []
    for step in range(250):
        sender.at_ms += rng.choice((0, 0, 3))
        match rng.choice("sssbbrraatf"):
            case "s":
                if isinstance(sender.send(step), Applied):
                    sent.append(step)
            case "b":
                if batch := sender.batch(rng.randint(1, 8)):
                    in_flight.append(batch)
            case "r" if in_flight:
                # A message stays in the network, so it may arrive late, often or never.
                batch = rng.choice(in_flight[-6:])
                receipts.append((batch, receiver.receive(batch)))
            case "a" if receipts:
                sender.acknowledge(*rng.choice(receipts[-6:]))
            case "t":
                received += receiver.take_inbox()
            case "f":
                failed_over = rng.choice((sender, receiver))
                failed_over.machine = failed_over.snapshot()
    while sender.forward_to(receiver):
        received += receiver.take_inbox()
    assert received + receiver.take_inbox() == sent
    figures = sender.figures()
    assert (figures.depth, figures.delivered, figures.missing) == (0, len(sent), 0)
    assert state_checks.violations(sender.state) == []


@pytest.mark.parametrize("is_restore", [True, False], ids=["restore", "disk rollback"])
def test_a_restored_sender_repeats_no_old_event_and_loses_no_new_one(sender, receiver, is_restore):
    sender.send(1, 2)
    backup = sender.snapshot()
    sender.at_ms += 5_000
    sender.send(3, 4, 5)
    sender.forward_to(receiver)

    sender.machine = backup
    if is_restore:
        sender.at_ms -= 4_000  # The new servers' clocks are behind.
        sender.say(begin_generation=wire.BeginGeneration(generation=sender.at_ms, cause="restore"))
        sender.register("n1", life="2", slots=4)
        release = wire.ReleaseProcess(environment=ENVIRONMENT, process="orders", assume="repeat")
        sender.say(release_process=release)
    else:
        sender.at_ms += 1
    sender.send(6, 7)
    sender.forward_to(receiver)
    assert receiver.take_inbox() == [1, 2, 3, 4, 5, 6, 7]
    assert sender.figures().missing == 0


def test_a_new_cluster_with_the_same_name_and_an_earlier_clock_is_not_ignored(sender, receiver):
    sender.at_ms += 3_600_000
    sender.send(1)
    sender.forward_to(receiver)
    successor = EventReplica()
    successor.send(2)
    successor.forward_to(receiver)
    assert receiver.take_inbox() == [1, 2]


def test_a_restored_receiver_reports_its_gap_once_even_if_the_reply_is_lost(sender, receiver):
    sender.send(1)
    sender.forward_to(receiver)
    backup = receiver.snapshot()
    sender.send(2, 3)
    sender.forward_to(receiver)
    receiver.machine = backup
    sender.send(4)
    assert receiver.receive(sender.batch()).missing == 2
    sender.forward_to(receiver)
    sender.send(5)
    sender.forward_to(receiver)
    assert receiver.take_inbox() == [1, 4, 5]
    assert (sender.figures().missing, sender.figures().missing_at_ms) == (2, sender.at_ms)


def test_purged_events_are_not_a_gap(sender, receiver):
    sender.send(1)
    sender.forward_to(receiver)
    sender.send(2)
    sender.purge(OUTBOX.queue)
    sender.send(3)
    sender.forward_to(receiver)
    assert (receiver.take_inbox(), sender.figures().missing) == ([1, 3], 0)


def test_a_receipt_cannot_acknowledge_events_beyond_its_batch(sender):
    sender.send(1, 2)
    sender.acknowledge(sender.batch(1), EventReceipt(through=2**61, missing=2**61))
    assert (sender.figures().depth, sender.figures().missing) == (1, 0)


def test_a_full_outbox_leaves_room_for_other_destinations_and_for_queues():
    sender = EventReplica(queues_bytes_max=20_000)
    assert reason(sender.send(*["x" * 700] * 12)) == "outbox_full"
    assert (sender.figures().depth, sender.figures().percent_full) == (10, 100)
    assert isinstance(sender.send("x", site="other"), Applied)
    token = sender.start("putter")
    assert isinstance(sender.put("putter", token, "f", f'"{"x" * 19_000}"'), Applied)
    assert reason(sender.take("putter", token, "g", queue=OUTBOX.queue.queue)) == "invalid"


def test_too_many_destinations_replace_an_idle_outbox_or_wait(sender, receiver, monkeypatch):
    monkeypatch.setattr(site_event_commands, "OUTBOXES_MAX", 1)
    sender.send(1)
    assert reason(sender.send(2, site="other")) == "outbox_full"
    sender.forward_to(receiver)
    assert isinstance(sender.send(2, site="other"), Applied)
    (figures,) = site_outbox_views.list_outboxes(sender.state, now_ms=sender.at_ms + 7)
    assert (figures.outbox.target.site, figures.oldest_age_ms) == ("other", 7)


def test_an_event_that_the_receiver_cannot_hold_stays_in_the_outbox(sender):
    receiver = EventReplica(queue_item_bytes_max=10)
    sender.send(1, "x" * 20, 3)
    assert sender.forward_to(receiver) == "too_large"
    assert (receiver.take_inbox(), sender.figures().depth) == ([1], 2)


def test_a_forbidden_or_oversized_event_is_rejected():
    assert reason(EventReplica(send_to=None).send(1)) == "not_a_site"
    sender = EventReplica(send_to=("plant-*",), queue_item_bytes_max=10)
    assert sender.send(1) == Rejected("site_policy", {"setting": "site.send_to"})
    assert reason(sender.send("x" * 9, site="plant-a")) == "event_too_large"
    assert reason(sender.send(1, site="plant-a/x")) == "invalid"
    sender.put_record(RECORD_KIND, ENVIRONMENT, {"sites": ["*-a"]})
    assert reason(sender.send(1, site="plant-b")) == "outbound_refused"
    assert isinstance(sender.send(1, site="plant-a"), Applied)


@pytest.mark.parametrize(
    "value", ["", "{", "1,2", '1,"site":"hub"', f'"{"x" * 800_000}"'], ids=range(5)
)
def test_a_malformed_batch_never_becomes_a_command(sender, value):
    sender.send(1)
    batch = sender.batch().model_copy(update={"events": (SiteEvent(number=1, value=value),)})
    with pytest.raises(InvalidInput):
        batches.receive_command(batch)
