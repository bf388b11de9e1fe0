"""Track the triggers that one node reports, and align them with its assignments.

A heartbeat lists either all of the node's triggers, or the changes since a heartbeat that the
leader has confirmed. Only the triggers that changed there or in the state are compared.

Invariant: a trigger is compared again until its report and its assignment agree, so a lost start or
stop is repeated.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState, DeploymentName, Node
from molecule.model.naming.ids import ProcessName
from molecule.node.leader import assignment_messages
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

MESSAGES_MAX: Final = 500
"""The number of starts and stops after which the rest waits for the next heartbeat."""


class ReportedTriggers:
    """The triggers of one node. Iterating yields the latest report of each."""

    def __init__(self) -> None:
        self._life = ""
        self._number = 0
        self._held: dict[DeploymentName, p.Heartbeat.HeldTrigger] = {}
        self._to_compare: dict[DeploymentName, None] = {}

    def __iter__(self) -> Iterator[p.Heartbeat.HeldTrigger]:
        return iter(self._held.values())

    def record(self, state: ClusterState, node: Node, heartbeat: p.Heartbeat) -> bool:
        """Apply a heartbeat. Return False if it lists changes to a report that is unknown here."""
        since = heartbeat.triggers_since
        if not since:
            self._held.clear()
            self.mark_changed(state.trigger_index.by_node.get(node.id, ()))
        elif heartbeat.life != self._life or not since <= self._number < heartbeat.number:
            return False
        self._life, self._number = heartbeat.life, heartbeat.number
        for trigger in heartbeat.triggers:
            name = (trigger.environment, ProcessName(trigger.process))
            self._to_compare[name] = None
            if trigger.token:
                # Without a copy, the entry would keep its whole heartbeat in memory.
                self._held[name] = copy = p.Heartbeat.HeldTrigger()
                copy.CopyFrom(trigger)
            else:
                self._held.pop(name, None)
        return True

    def mark_changed(self, names: Iterable[tuple[str, str]]) -> None:
        """Have these triggers compared at the next heartbeat."""
        for environment, process in names:
            self._to_compare[environment, ProcessName(process)] = None

    def messages(self, state: ClusterState, node: Node) -> list[p.ToAgent]:
        """Return the next starts and stops that align the node's triggers with its assignments."""
        messages: list[p.ToAgent] = []
        for name in list(self._to_compare):
            if len(messages) >= MESSAGES_MAX:
                break
            del self._to_compare[name]
            if (message := self._correction(state, node, name)) is not None:
                messages.append(message)
                # Requeue it last, so that triggers that never start do not block the others.
                self._to_compare[name] = None
        return messages

    def _correction(
        self, state: ClusterState, node: Node, name: DeploymentName
    ) -> p.ToAgent | None:
        held, assigned = self._held.get(name), state.triggers.get(name)
        token = held.token if held is not None else 0
        if assigned is not None and assigned.node == node.id:
            if assigned.token == token:
                return None
            if assigned.incarnation == node.incarnation and assigned.token > token:
                # The node stops an older assignment by itself.
                return p.ToAgent(run_trigger=assignment_messages.trigger_message(state, assigned))
        if held is None:
            return None
        stop = w.StopTrigger(environment=name[0], process=name[1], token=token)
        return p.ToAgent(stop_trigger=stop)
