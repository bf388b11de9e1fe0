"""Journals and snapshots of every release replay to the same state.

Until an upgrade is finalized, the last release must be able to continue from what the current
version wrote. Those tests run that release's own source from the git history.
"""

import json
from typing import Any

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.commands import kinds_newer_than
from molecule.cluster.rules import replay_table
from molecule.cluster.state.cluster_state import RULES_VERSION
from molecule.wire.v1 import commands_pb2 as wire
from tests.properties import logs
from tests.upgrade import fixtures, releases
from tests.upgrade.scripts import record_state
from tests.upgrade.scripts.replay import replay

RELEASE = releases.latest()


def assert_replays(journal: dict[str, Any]) -> None:
    """Check the outcomes, and the final hashes both from the start and from the snapshot."""
    machine = StateMachine()
    for index, entry in enumerate(journal["log"], 1):
        outcomes = machine.apply_entry(index, 1, bytes.fromhex(entry)).outcomes
        # The hashes cover the outcomes too, but cannot show which one changed.
        if "outcomes" in journal:
            described = [record_state.describe_outcome(outcome) for outcome in outcomes]
            assert described == journal["outcomes"][index - 1], (
                f"the outcome of entry {index} changed: {command_types([entry])}"
            )
    assert machine.rolling_hash.hex() == journal["rolling_hash"]
    assert machine.state_hash().hex() == journal["state_hash"]

    snapshot = journal["snapshot"]
    resumed = replay({**snapshot, "log": journal["log"][snapshot["index"] :]})
    assert resumed["rolling_hash"] == journal["rolling_hash"]
    assert resumed["state_hash"] == journal["state_hash"]


def command_types(log: list[str]) -> set[str]:
    return {
        str(command.WhichOneof("kind"))
        for entry in log
        for command in wire.Entry.FromString(bytes.fromhex(entry)).commands
    }


@pytest.mark.parametrize("release", releases.listed())
def test_the_journals_of_a_release_replay_to_the_same_state(release: str) -> None:
    journals = fixtures.recording(release)["journals"]
    released = [journal for journal in journals if has_released_rules(journal)]
    assert released
    assert len(journals) - len(released) <= 11
    for journal in released:
        assert_replays(journal)


def has_released_rules(journal: dict[str, Any]) -> bool:
    """Return False if a release's unit test has claimed rules that no released software claims."""
    claims = [
        command.claim_leadership.rules_version
        for entry in journal["log"]
        for command in wire.Entry.FromString(bytes.fromhex(entry)).commands
        if command.HasField("claim_leadership")
    ]
    return not claims or max(claims) >= replay_table.FIRST_RELEASE


def test_the_journals_of_the_newest_release_contain_every_command_type() -> None:
    lines = fixtures.read_text(RELEASE, fixtures.LOG_FIELDS).splitlines()
    released = {line.split()[0] for line in lines}
    kinds = wire.Command.DESCRIPTOR.oneofs_by_name["kind"].fields
    log = [entry for journal in fixtures.recording(RELEASE)["journals"] for entry in journal["log"]]
    assert command_types(log) == {kind.name for kind in kinds if f"Command.{kind.name}" in released}


def test_the_recorder_works_on_the_current_source() -> None:
    """The next release is recorded with this script, so it must follow any renames."""
    selected = record_state.select_logs(range(3), steps=50)
    assert selected
    for log in selected:
        assert_replays(record_state.journal(log))


def mixed_cluster_log(seed: int, length: int) -> list[str]:
    """Return a log such as old and new nodes write together, under the release's rules version."""
    rules = releases.listed()[RELEASE]["rules"]
    log = [entry.hex() for entry in logs.seeded(seed, length, rules=rules)]
    assert not command_types(log) & kinds_newer_than(rules)
    return log


def replay_in_last_release(request: dict[str, Any]) -> dict[str, Any]:
    output = releases.run(releases.shared_source(RELEASE), "replay.py", stdin=json.dumps(request))
    result: dict[str, Any] = json.loads(output)
    return result


@pytest.mark.parametrize("seed", [11, 12])
def test_old_and_new_nodes_agree_until_an_upgrade_is_finalized(seed: int) -> None:
    request = {"log": mixed_cluster_log(seed, 150)}
    assert replay(request) == replay_in_last_release(request)


def test_a_release_continues_from_a_snapshot_of_the_current_version() -> None:
    log = mixed_cluster_log(13, 150)
    snapshot = replay({"log": log[:75]})
    assert replay_in_last_release({**snapshot, "log": log[75:]}) == replay({"log": log})


def test_a_release_with_older_rules_stops_at_a_finalized_upgrade() -> None:
    log = mixed_cluster_log(14, 20)
    finalize = wire.Command(version=1, activate_rules=wire.FinalizeUpgrade(rules=RULES_VERSION))
    at_ms = wire.Entry.FromString(bytes.fromhex(log[-1])).at_ms
    entry = wire.Entry(at_ms=at_ms, commands=[finalize]).SerializeToString().hex()
    request = replay({"log": log}) | {"log": [entry]}
    with pytest.raises(AssertionError, match=r"install the (same )?version .*other nodes"):
        replay_in_last_release(request)
    with pytest.raises(AssertionError, match=r"does not know|follows rules|unsupported rules"):
        replay_in_last_release(replay(request) | {"log": []})
