"""Log fields never change, and newer ones stay off until an upgrade is finalized."""

import pytest

from molecule.cluster.commands import kinds_newer_than
from molecule.cluster.rules import feature_gates
from molecule.cluster.state.cluster_state import OLDEST_LIVE_RULES
from molecule.wire.v1.commands_pb2 import Command
from tests.upgrade import fixtures, releases
from tests.upgrade.scripts.log_fields import fields


def released_fields(release: str) -> list[str]:
    return fixtures.read_text(release, fixtures.LOG_FIELDS).splitlines()


@pytest.mark.parametrize("release", releases.listed())
def test_log_fields_keep_their_names_numbers_and_types(release: str) -> None:
    released = set(released_fields(release))
    assert released
    assert released - set(fields()) == set()


@pytest.mark.parametrize("release", releases.listed())
def test_fields_added_after_a_release_need_a_newer_rules_version(release: str) -> None:
    """Otherwise a new node would act on a field that an old node ignores, and they would differ."""
    rules = releases.listed()[release]["rules"]
    released = {line.split()[0] for line in released_fields(release)}
    messages = {name.partition(".")[0] for name in released}
    current = {line.split()[0] for line in fields()}
    added = {name for name in current - released if name.partition(".")[0] in messages}
    kinds = {f"Command.{one.name}" for one in Command.DESCRIPTOR.oneofs_by_name["kind"].fields}
    added_commands = added & kinds

    newer_commands = {f"Command.{kind}" for kind in kinds_newer_than(rules)}
    # An older release never shares a log with this one, so it meets none of its commands.
    assert rules < OLDEST_LIVE_RULES or added_commands == newer_commands, (
        f"declare each new command with a rules version above {rules}"
    )
    newer_fields = {
        name
        for name, first in feature_gates.FIELDS.items()
        if first > rules and name.partition(".")[0] in messages
    }
    assert added - added_commands == newer_fields, (
        f"declare each new field with a rules version above {rules}"
    )
