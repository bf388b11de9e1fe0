"""Journals and snapshots are compatible with every release, in both directions.

Until an upgrade is finalized, a release must be able to continue from what the current version
wrote. Those tests run the release's own source from the git history.
"""

import json
from pathlib import Path
from typing import Any

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.commands import kinds_newer_than
from molecule.cluster.state.cluster_state import RULES_VERSION
from molecule.wire.v1 import commands_pb2 as wire
from tests.properties import logs
from tests.upgrade import fixtures, releases
from tests.upgrade.scripts import record_state
from tests.upgrade.scripts.replay import replay

every_release = pytest.mark.parametrize("release", releases.listed())


@pytest.fixture(scope="module")
def sources(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("releases")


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


@every_release
def test_the_journals_of_a_release_replay_to_the_same_state(release: str) -> None:
    journals = fixtures.recording(release)["journals"]
    assert journals
    for journal in journals:
        assert_replays(journal)


def test_the_journals_of_the_newest_release_contain_every_command_type() -> None:
    newest = list(releases.listed())[-1]
    lines = fixtures.read_text(newest, fixtures.LOG_FIELDS).splitlines()
    released = {line.split()[0] for line in lines}
    kinds = wire.Command.DESCRIPTOR.oneofs_by_name["kind"].fields
    log = [entry for journal in fixtures.recording(newest)["journals"] for entry in journal["log"]]
    assert command_types(log) == {kind.name for kind in kinds if f"Command.{kind.name}" in released}


def test_the_recorder_works_on_the_current_source() -> None:
    """The next release is recorded with this script, so it must follow any renames."""
    selected = record_state.select_logs(range(3), steps=50)
    assert selected
    for log in selected:
        assert_replays(record_state.journal(log))


def mixed_cluster_log(release: str, seed: int, length: int) -> list[str]:
    """Return a log such as old and new nodes write together, under the release's rules version."""
    rules = releases.listed()[release]["rules"]
    log = [entry.hex() for entry in logs.seeded(seed, length, rules=rules)]
    newer = kinds_newer_than(rules)
    assert not command_types(log) & newer
    return log


def replay_in(release: str, sources: Path, request: dict[str, Any]) -> dict[str, Any]:
    output = releases.run(
        releases.unpacked(release, sources), "replay.py", stdin=json.dumps(request)
    )
    result: dict[str, Any] = json.loads(output)
    return result


@every_release
@pytest.mark.parametrize("seed", [11, 12])
def test_old_and_new_nodes_agree_until_an_upgrade_is_finalized(
    release: str, sources: Path, seed: int
) -> None:
    request = {"log": mixed_cluster_log(release, seed, 150)}
    assert replay(request) == replay_in(release, sources, request)


@every_release
def test_a_release_continues_from_a_snapshot_of_the_current_version(
    release: str, sources: Path
) -> None:
    log = mixed_cluster_log(release, 13, 150)
    snapshot = replay({"log": log[:75]})
    assert replay_in(release, sources, {**snapshot, "log": log[75:]}) == replay({"log": log})


@pytest.mark.parametrize("release", releases.with_rules_below(RULES_VERSION))
def test_a_release_with_older_rules_stops_at_a_finalized_upgrade(
    release: str, sources: Path
) -> None:
    log = mixed_cluster_log(release, 14, 20)
    finalize = wire.Command(version=1, activate_rules=wire.FinalizeUpgrade(rules=RULES_VERSION))
    at_ms = wire.Entry.FromString(bytes.fromhex(log[-1])).at_ms
    entry = wire.Entry(at_ms=at_ms, commands=[finalize]).SerializeToString().hex()
    request = replay({"log": log}) | {"log": [entry]}
    with pytest.raises(AssertionError, match=r"install the (same )?version .*other nodes"):
        replay_in(release, sources, request)
    with pytest.raises(AssertionError, match=r"does not know|follows rules|unsupported rules"):
        replay_in(release, sources, replay(request) | {"log": []})
