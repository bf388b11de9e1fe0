"""Today's code opens a release's data after a clean stop, a kill or a restore, and continues."""

from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.upgrade import crash, data_directory, fixtures, releases, voters
from tests.upgrade.single_node import running_node

NOT_STORED: frozenset[str] = frozenset({"deadline_at_ms", "answer_not_before_ms"})
"""Response fields that a restart moves forward, by the time for which the cluster was down."""
ENDED_BY_A_HOLD: frozenset[str] = frozenset(
    {"changed_at_ms", "blocked_by_key", "wait_until_ms", "awaited", "approvals", "waits_for"}
)
"""The fields of an execution that describe its wait, which starts again when it is released."""
FILES = "environments/test/files"
ADVICE = ".next_step.text"
"""The running version words its advice, which is not stored."""


def differences(expected: Any, actual: Any, path: str) -> Iterator[str]:
    """Yield each stored value that is missing or changed. Additional fields are fine."""
    if isinstance(expected, dict) and isinstance(actual, dict):
        for name, value in expected.items():
            if name not in actual:
                yield f"{path}.{name} is missing"
            elif name not in NOT_STORED:
                yield from differences(value, actual[name], f"{path}.{name}")
    elif isinstance(expected, list) and isinstance(actual, list) and len(expected) == len(actual):
        for index, (value, other) in enumerate(zip(expected, actual, strict=True)):
            yield from differences(value, other, f"{path}[{index}]")
    elif expected != actual and not (actual and path.endswith(ADVICE)):
        yield f"{path} was {expected!r:.200} and is {actual!r:.200}"


@pytest.mark.cluster
@pytest.mark.parametrize("release", fixtures.releases_with(fixtures.DATA_DIRECTORY))
def test_a_data_directory_opens_whole_and_its_work_continues(release: str, tmp_path: Path) -> None:
    expected = fixtures.unpack(release, fixtures.DATA_DIRECTORY, tmp_path)
    executions = expected["executions"]

    # The node's clock is set to just after the recording, so nothing expires as the fixture ages.
    with (
        data_directory.running_target() as target,
        running_node(releases.ROOT, tmp_path, now_ms=expected["restart_at_ms"]) as api,
    ):
        responses = data_directory.read_back(api, executions)
        api.finalize()
        finalized = data_directory.read_back(api, executions)
        continued = data_directory.continue_work(api, target, executions)

    for each in (responses, finalized):
        assert_whole(each, expected["responses"], executions)
    assert_finished_once(continued, expected["continued"], executions)


@pytest.mark.cluster
@pytest.mark.parametrize("release", fixtures.releases_with(fixtures.CRASH))
def test_a_killed_node_opens_whole_and_its_work_continues(release: str, tmp_path: Path) -> None:
    expected = fixtures.unpack(release, fixtures.CRASH, tmp_path)

    continued = crash.continue_work(releases.ROOT, tmp_path, expected)

    assert_whole(continued["responses"], expected["responses"], expected["executions"])
    assert_finished_once(continued["work"], expected["continued"]["work"], expected["executions"])


@pytest.mark.cluster
@pytest.mark.parametrize("release", crash.WITH_BACKUPS)
def test_a_backup_opens_whole_and_its_work_continues(release: str, tmp_path: Path) -> None:
    expected = fixtures.unpack(release, fixtures.CRASH, tmp_path)

    continued = crash.continue_from_backup(releases.ROOT, tmp_path, expected)

    recorded, responses = expected["responses"], continued["responses"]
    for path in (path for path in recorded if path.endswith("/timeline")):
        del responses[path]["items"][len(recorded[path]["items"]) :]  # A hold is a later event.
    held = after_a_restore(recorded) | {"approvals": {"items": []}}
    assert_whole(responses, held, expected["executions"], open_states={"HELD"})
    assert_finished_once(continued["work"], expected["continued"]["work"], expected["executions"])


@pytest.mark.cluster
@pytest.mark.parametrize("release", fixtures.releases_with(fixtures.VOTERS))
def test_killed_voters_with_different_logs_agree_and_continue(release: str, tmp_path: Path) -> None:
    expected = fixtures.unpack(release, fixtures.VOTERS, tmp_path)

    continued = voters.continue_work(releases.ROOT, tmp_path, expected)

    assert_finished_once(continued["work"], expected["continued"]["work"], expected["executions"])
    assert continued["missed"] == voters.MISSED
    assert expected["acknowledged"]
    assert continued["written"] == dict.fromkeys(("n1", "n2", "n3"), expected["acknowledged"])


def after_a_restore(recorded: Any) -> Any:
    """Return recorded responses as a restore leaves them: with open work and triggers held."""
    if isinstance(recorded, list):
        return [after_a_restore(each) for each in recorded]
    if not isinstance(recorded, dict):
        return recorded
    # The ID of a doubt's occurrence starts with the time of the last restore.
    view = {name: after_a_restore(each) for name, each in recorded.items() if name != "occurrence"}
    if "trigger_held" in view:
        view["trigger_held"] = True
    if view.get("state") in ("PENDING", "WAITING"):
        view = {name: each for name, each in view.items() if name not in ENDED_BY_A_HOLD}
        view |= {"state": "HELD", "reason": "restored"}
    return view


def with_parsed_files(responses: Any) -> Any:
    files = {path: yaml.safe_load(text) for path, text in responses[FILES]["files"].items()}
    return responses | {FILES: responses[FILES] | {"files": files}}


def assert_whole(
    responses: Any,
    recorded: Any,
    executions: dict[str, str],
    open_states: Collection[str] = ("WAITING", "PENDING"),
) -> None:
    before, after = with_parsed_files(recorded), with_parsed_files(responses)
    for process in (
        content for content in before[FILES]["files"].values() if "molecule" in content
    ):
        process["molecule"] = 2  # A migration keeps every other field, and may add old defaults.
    found = list(differences(before, after, "GET "))
    assert not found, "\n".join(found)
    # The comparison would also pass if the recording lacked what it is meant to contain.
    states = {responses[f"executions/{execution}"]["state"] for execution in executions.values()}
    assert states == {"COMPLETED", "FAILED", "IN_DOUBT", *open_states}
    (large,) = responses[f"executions/{executions['large']}/result"]["documents"]
    assert large["value"]["text"] == data_directory.LARGE_TEXT


def assert_finished_once(continued: Any, recorded: Any, executions: dict[str, str]) -> None:
    """Compare the results, and the requests with their effect keys, with those of the release."""
    assert continued == recorded
    assert continued["resubmitted"] == executions["completed"]
    assert [request["path"] for request in continued["requests"]] == [
        "/after/dead-letter",
        "/after/in-doubt",
        "/after/waiting",
        "/approved/approval",
    ], "each remaining effect happens once, and no earlier effect is repeated"
    authorizations = {request["authorization"] for request in continued["requests"]}
    assert authorizations == {f"Bearer {data_directory.CREDENTIAL}"}


def test_the_comparison_reports_lost_and_changed_values() -> None:
    stored = {"items": [{"key": "tea", "value": 1}], "next": None}
    assert list(differences(stored, {**stored, "added": 1}, "")) == []
    assert list(differences(stored, {"items": [{"key": "tea", "value": 2}]}, "")) == [
        ".items[0].value was 1 and is 2",
        ".next is missing",
    ]
