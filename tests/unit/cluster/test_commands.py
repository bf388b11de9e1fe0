"""The command table: handlers, senders, rules versions and change history entries."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from molecule.cluster.command_spec import Sender
from molecule.cluster.commands import COMMANDS, history_entry, required_rules
from molecule.cluster.state.cluster_state import RULES_VERSION, ClusterState
from molecule.model.errors import Forbidden, InvalidInput
from molecule.node.replication.command_permissions import check_sender, is_operator_command
from molecule.wire.v1 import commands_pb2 as wire

KINDS = wire.Command.DESCRIPTOR.oneofs_by_name["kind"].fields
EXPECTED = Path(__file__).with_name("command_table.txt")
SENDER = "n1"


def variants(kind: str) -> Iterator[tuple[str, wire.Command]]:
    """Yield a labelled command for each combination of the fields that authorization may read."""
    fields = getattr(wire.Command(), kind).DESCRIPTOR.fields_by_name
    choices: list[tuple[str, dict[str, object]]] = [("", {})]
    if "node" in fields:
        choices = [(f" node={node}", {"node": node}) for node in (SENDER, "n2")]
    if "life" in fields:
        life = "a" if fields["life"].type == fields["life"].TYPE_STRING else 1
        choices += [(f"{label} life", {**values, "life": life}) for label, values in choices]
    if kind in ("submit_execution", "dispatch_execution"):
        choices += [(f" actor={by}", {"actor": {"kind": by}}) for by in ("token", "trigger")]
        choices += [(" redrive", {"redrive": {}})]
    for label, values in choices:
        body = {"submission": values} if kind == "dispatch_execution" else values
        yield kind + label, wire.Command(version=1, **{kind: body})  # type: ignore[arg-type]


def permission(command: wire.Command) -> str:
    """Return whether `SENDER` may send the command to the leader."""
    try:
        check_sender(SENDER, command)
    except Forbidden as error:
        return "leader only" if "only the leader" in str(error) else "named node only"
    return "if a member" if is_operator_command(SENDER, command) else "allowed"


def table_lines() -> Iterator[str]:
    state = ClusterState()
    state.rules_version = RULES_VERSION
    for kind in sorted(kind.name for kind in KINDS):
        for label, command in variants(kind):
            entry = history_entry(state, command)
            history = f"{entry.kind}, {entry.subject!r}, {entry.text!r}" if entry else "-"
            yield f"{label:<36}| {permission(command):<16}| {required_rules(command)} | {history}"


def test_senders_rules_versions_and_history_entries_are_as_listed() -> None:
    expected = [line for line in EXPECTED.read_text().splitlines() if not line.startswith("#")]
    assert list(table_lines()) == expected


def test_every_command_has_a_function_that_takes_its_message() -> None:
    """Each protobuf command has a row of its message type; mypy checks the row's functions."""
    rows = {kind: spec.message.DESCRIPTOR for kind, spec in COMMANDS.items()}
    assert rows == {kind.name: kind.message_type for kind in KINDS}


def test_only_a_command_that_names_a_node_allows_its_subject() -> None:
    for kind, spec in COMMANDS.items():
        for label, command in variants(kind):
            if Sender.SUBJECT in spec.allowed_senders(getattr(command, kind)):
                assert "node" in spec.message.DESCRIPTOR.fields_by_name, label


def test_a_command_is_denied_unless_its_row_allows_it(monkeypatch: pytest.MonkeyPatch) -> None:
    command = wire.Command(version=1, put_item=wire.PutItem())
    check_sender(SENDER, command)
    monkeypatch.setitem(COMMANDS, "put_item", replace(COMMANDS["put_item"], senders=Sender(0)))
    with pytest.raises(Forbidden):
        check_sender(SENDER, command)
    monkeypatch.delitem(COMMANDS, "put_item")
    with pytest.raises(InvalidInput):
        check_sender(SENDER, command)
