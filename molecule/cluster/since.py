"""What came with which rules, and which rules a node's software knows.

Members of two versions work side by side until somebody finalizes the upgrade. What must stay true
meanwhile: both replay the log to the same state. So a command of newer rules never enters the log
(software that knows only older ones would stop at it), and a newer field of an older command counts
for nobody (software that does not know it cannot see it).
"""

import re
from collections.abc import Iterator, Mapping
from functools import cache
from typing import Final

from google.protobuf.descriptor import Descriptor, FieldDescriptor
from google.protobuf.message import Message

from molecule.cluster.state import RULES_VERSION, ClusterState
from molecule.wire.v1 import commands_pb2 as wire

FIRST_RELEASE: Final = 5
"""The rules of 0.1.0: every software that was ever released knows them."""

COMMANDS: Final[dict[str, int]] = {
    "finalize_upgrade": 6,
    "record_alerts": 6,
    "acknowledge_alert": 6,
    "silence_alerts": 6,
    "end_silence": 6,
    "test_alert": 6,
    "begin_generation": 6,
    "release_process": 6,
    "record_backup": 6,
    "record_archived": 6,
    "pause_trigger": 6,
    "order_trigger": 6,
    "pause_queue": 6,
    "purge_queue": 6,
    "begin_bulk": 6,
    "work_bulk": 6,
    "stop_bulk": 6,
    "set_maintenance": 6,
    "end_maintenance": 6,
    "set_log_level": 6,
    "note_watchdog": 6,
    "tell_notices": 6,
    "record_notices": 6,
    "send_notice": 6,
}
"""Rules by kind; a kind that is not named was there with the first release."""

FIELDS: Final[dict[str, int]] = {
    "Listener.rate_each": 6,
    "Listener.rate_limit": 6,
    "Listener.rate_per_ms": 6,
    "PauseProcess.mode": 6,
    "PauseProcess.cancel": 6,
    "RecordGroup.fired": 6,
    "SubmitExecution.came_at_ms": 6,
    "SubmitExecution.names_event": 6,
    "SubmitExecution.trace": 6,
    "ActivateVersion.reason": 6,
    "DrainNode.reason": 6,
    "UndrainNode.reason": 6,
    "Deadline.notify": 6,
    "Awaited.notify": 6,
    "RegisterNode.follows": 6,
}
"""Rules by `Message.field`, of fields in messages that were there before; a test finds a lack."""

COMPONENTS: Final[dict[str, int]] = {"notify": 6}
"""Rules by type of steps, operations and triggers: a node that lacks one would fail its work."""

_MARK: Final = re.compile(r"\+rules\.(\d+)$")


def software(version: str) -> str:
    """How a node names its software when it registers: the version and the newest rules it knows.

    The rules stand in the text and not in a field of their own, because 0.1.0 keeps this text as
    it is told and would drop a field: replicas of both versions must keep the same of a node.
    """
    return f"{version}+rules.{RULES_VERSION}"


def version_of(software_: str) -> str:
    """The version alone, for people."""
    return _MARK.sub("", software_)


def rules_of(software_: str) -> int:
    """The newest rules that this software knows; 0.1.0 did not say them."""
    told = _MARK.search(software_)
    return int(told[1]) if told else FIRST_RELEASE


def is_too_old(software_: str, *, rules: int) -> bool:
    """True when it does not know these rules. Who tells no software is not judged."""
    return bool(software_) and rules_of(software_) < rules


def old_nodes(state: ClusterState, *, rules: int) -> tuple[str, ...]:
    """Names of members that do not know these rules, in order.

    A voter counts while it is down, since it comes back to the log; a worker node comes back to
    nothing but its registration, which is refused then.
    """
    return tuple(
        sorted(
            node.id
            for node in state.nodes.values()
            if (node.voter or node.is_up) and is_too_old(node.software, rules=rules)
        )
    )


def needed(command: wire.Command) -> int:
    """The rules that the state must follow before this command may enter the log."""
    return COMMANDS.get(command.WhichOneof("kind") or "", 0)


def claimed(state: ClusterState) -> int:
    """The rules that a leader names in its claim: the state goes on with those it follows.

    A new cluster begins with the newest; all others get them by `finalize_upgrade` alone.
    """
    return max(state.rules_version, FIRST_RELEASE) if state.epoch else RULES_VERSION


def drop_newer(command: wire.Command, *, rules: int) -> None:
    """Clear the fields that came with rules after these, as if nobody had said them."""
    kind = command.WhichOneof("kind")
    if kind is not None and _may_have_newer(getattr(command, kind).DESCRIPTOR, rules):
        _drop(getattr(command, kind), rules)


def _drop(message: Message, rules: int) -> None:
    for field, value in message.ListFields():
        if _is_newer(field, rules):
            message.ClearField(field.name)
        elif field.message_type is not None:
            for part in parts(field, value):
                _drop(part, rules)


def parts(field: FieldDescriptor, value: object) -> Iterator[Message]:
    """The messages in a field, as `ListFields` gives it."""
    if isinstance(value, Message):
        yield value
    elif isinstance(value, Mapping):
        yield from (part for part in value.values() if isinstance(part, Message))
    elif field.message_type is not None:
        yield from value  # type: ignore[misc]  # a repeated field of messages


def _is_newer(field: FieldDescriptor, rules: int) -> bool:
    owner = field.containing_type
    return owner is not None and FIELDS.get(f"{owner.name}.{field.name}", 0) > rules


@cache
def _may_have_newer(top: Descriptor, rules: int) -> bool:
    """Whether this message, or one inside of it, has a newer field."""
    seen, ahead = {top.full_name}, [top]
    while ahead:
        for field in ahead.pop().fields:
            if _is_newer(field, rules):
                return True
            inside = field.message_type
            if inside is not None and inside.full_name not in seen:
                seen.add(inside.full_name)
                ahead.append(inside)
    return False
