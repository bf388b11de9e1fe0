"""Map fields and components to the rules version that introduced them.

Nodes of two software versions run side by side until an operator finalizes the upgrade. The rules
version of a command is in its row of `commands.COMMANDS`.

Invariant: both versions replay the log to the same state. A command of a newer rules version
therefore never enters the log, because older software would stop at it. A newer field of an
existing command is ignored by all nodes, because older software cannot see it.
"""

import re
from collections.abc import Iterator, Mapping
from functools import cache
from typing import Final

from google.protobuf.descriptor import Descriptor, FieldDescriptor
from google.protobuf.message import Message

from molecule.cluster.rules import replay_table
from molecule.cluster.state.cluster_state import RULES_VERSION, ClusterState
from molecule.model.settings import declared_components
from molecule.wire.v1 import commands_pb2 as wire

FIELDS: Final[dict[str, int]] = {
    **replay_table.FIELDS,
    "Awaited.sent": 13,
    "ClaimWrites.lands_within_ms_max": 13,
    "ImportRecords.reconciled": 13,
    "RecordBackup.failure": 13,
    "RecordBackup.presence": 13,
    "RecordKey.equal_request": 13,
    "RecordVersion.fields": 13,
    "SetCredential.from_ledger": 13,
    "SubmitExecution.event_record": 13,
    "SubmitExecution.event_version": 13,
    "SubmitExecution.file": 13,
    "SubmitExecution.shares_attempt": 13,
    "WriteEntry.lands_within_ms": 13,
}
"""The rules version that added each field to an existing protobuf message, keyed by
`Message.field`. Add the fields that the last release lacks here. A test detects omissions.
"""

COMPONENTS: Final = declared_components.COMPONENTS
"""The rules version that added each step, operation or trigger type, from `since` in its spec. A
node with older software lacks the type and would fail the work.
"""

_RULES_SUFFIX: Final = re.compile(r"\+rules\.(\d+)$")


def software_string(version: str) -> str:
    """Return the software string that a node registers: its version and newest rules version.

    The rules version is part of the string and not a separate field, because every replica must
    store the same node record, and would drop a field that it does not know.
    """
    return f"{version}+rules.{RULES_VERSION}"


def version_of(software_: str) -> str:
    """Return the software version in a node's `VERSION+rules.N` string."""
    return _RULES_SUFFIX.sub("", software_)


def rules_of(software_: str) -> int:
    """Return the newest supported rules version in a node's `VERSION+rules.N` string.

    A string without the suffix gives the first rules version.
    """
    suffix = _RULES_SUFFIX.search(software_)
    return int(suffix[1]) if suffix else replay_table.FIRST_RELEASE


def is_too_old(software_: str, *, rules: int) -> bool:
    """Return whether the software lacks this rules version; False for an empty string."""
    return bool(software_) and rules_of(software_) < rules


def old_nodes(state: ClusterState, *, rules: int) -> tuple[str, ...]:
    """Return the sorted names of members that do not support this rules version.

    A voter counts even while it is down, because it will replay the log when it returns. A worker
    node that is down does not count, because its registration will be rejected.
    """
    return tuple(
        sorted(
            node.id
            for node in state.nodes.values()
            if (node.voter or node.is_up) and is_too_old(node.software, rules=rules)
        )
    )


def rules_to_claim(state: ClusterState) -> int:
    """Return the rules version for a leadership claim, which is the one already active.

    A new cluster starts with the newest version. An existing one advances only through
    a finalizing command.
    """
    return state.rules_version if state.epoch else RULES_VERSION


def clear_newer_fields(command: wire.Command, *, rules: int) -> None:
    """Clear all fields of a command that were introduced after rules version `rules`."""
    if rules < FIELDS.get("Command.id", 0):
        command.ClearField("id")
    kind = command.WhichOneof("kind")
    if kind is not None and _may_have_newer(getattr(command, kind).DESCRIPTOR, rules):
        _clear_fields(getattr(command, kind), rules)


def _clear_fields(message: Message, rules: int) -> None:
    for field, value in message.ListFields():
        if _is_newer(field, rules):
            message.ClearField(field.name)
        elif field.message_type is not None:
            for part in nested_messages(field, value):
                _clear_fields(part, rules)


def nested_messages(field: FieldDescriptor, value: object) -> Iterator[Message]:
    """Yield the protobuf messages in a field's value, whether single, repeated or a map."""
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
    """Return whether this message type or a nested one has a field newer than `rules`."""
    seen, to_visit = {top.full_name}, [top]
    while to_visit:
        for field in to_visit.pop().fields:
            if _is_newer(field, rules):
                return True
            nested = field.message_type
            if nested is not None and nested.full_name not in seen:
                seen.add(nested.full_name)
                to_visit.append(nested)
    return False
