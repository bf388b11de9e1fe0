"""State machines that send and receive events, with the link replaced by function calls."""

import orjson

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants import state_checks
from molecule.cluster.rules.data import site_event_streams
from molecule.cluster.rules.data.site_event_streams import Outbox
from molecule.cluster.state.records.queue_item import QueueName
from molecule.cluster.views import site_outbox_views
from molecule.hybrid.events import batches
from molecule.model.naming.site_addresses import Target
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica

OUTBOX = Outbox(ENVIRONMENT, Target("hub", ENVIRONMENT, "orders"))
INBOX = QueueName(ENVIRONMENT, "inbox/orders")


class EventReplica(Replica):
    """A cluster that may send to the sites in `send_to`, or is no site if that is None."""

    def __init__(self, send_to=("*",), **bounds):
        super().__init__(**bounds)
        self.sends = 0
        if send_to is not None:
            policy = site_event_streams.SendPolicy(send_to, ("*",))
            self.put_record(site_event_streams.POLICY_KIND, site_event_streams.POLICY_NAME, policy)

    def put_record(self, kind, name, value):
        change = wire.AccessChange(kind=kind, name=name, value=orjson.dumps(value))
        self.say(change_access=wire.ChangeAccess(changes=[change]))

    def send_from(self, execution, token, value, *, site="hub", key=""):
        body = wire.SendSiteEvent(
            execution=execution,
            token=token,
            effect_key="send",
            site=site,
            process="orders",
            value=orjson.dumps(value).decode(),
            key=key,
        )
        return self.say(send_site_event=body)

    def send(self, *values, **fields):
        """Send each value from an execution of its own, and return the last outcome."""
        for value in values:
            self.sends += 1
            execution = f"e{self.sends}"
            token = self.start(execution)
            outcome = self.send_from(execution, token, value, **fields)
            self.end(execution, token)
        return outcome

    def batch(self, count=batches.EVENTS_MAX):
        batch = batches.next_batch(self.state, OUTBOX, count)
        return batch and batch.model_copy(update={"sender": "plant"})

    def receive(self, batch):
        return batches.receipt_of(self.commit(batches.receive_command(batch)).outcomes[0])

    def acknowledge(self, batch, receipt):
        if (command := batches.acknowledge_command(batch, receipt)) is not None:
            self.commit(command)

    def forward_to(self, receiver):
        """Deliver batches until the outbox is empty or the receiver refuses; return its reason."""
        while batch := self.batch():
            receipt = receiver.receive(batch)
            self.acknowledge(batch, receipt)
            if receipt.refusal:
                return receipt.refusal
        return ""

    def take_inbox(self):
        """Return the documents in the inbox, and empty it."""
        assert state_checks.violations(self.state) == []
        queue = self.state.item_queues.get(INBOX)
        values = (
            [orjson.loads(item.value)["value"] for item in queue.items.values()] if queue else []
        )
        self.purge(INBOX)
        return values

    def purge(self, name):
        through = self.state.serial_last
        self.say(purge_queue=wire.PurgeQueue(**name._asdict(), through=through, items_max=1_000))

    def figures(self):
        return site_outbox_views.list_outboxes(self.state, now_ms=self.at_ms)[0]

    def snapshot(self):
        """Return a state machine that was loaded from this one's rows."""
        machine = self.machine
        rows = sorted(machine.rows(), reverse=True)
        copy = StateMachine.restore(
            rows, index=machine.index, term=1, rolling_hash=machine.rolling_hash
        )
        assert copy.state_hash() == machine.state_hash()
        assert copy.state.items_bytes == machine.state.items_bytes
        return copy
