"""The current version opens a release's data directory and finishes the work in it."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.upgrade import data_directory, fixtures, releases
from tests.upgrade.single_node import running_node

NOT_STORED: frozenset[str] = frozenset({"deadline_at_ms", "answer_not_before_ms"})
"""Response fields that a restart moves forward, by the time for which the cluster was down."""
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
    releases.extract(fixtures.read_compressed(release, fixtures.DATA_DIRECTORY), tmp_path)
    expected = json.loads((tmp_path / "expected.json").read_bytes())
    executions = expected["executions"]

    # The node's clock is set to just after the recording, so nothing expires as the fixture ages.
    with (
        data_directory.running_target() as target,
        running_node(releases.ROOT, tmp_path, now_ms=expected["restart_at_ms"]) as api,
    ):
        responses = data_directory.read_back(api, executions)
        continued = data_directory.continue_work(api, target, executions)

    assert list(differences(expected["responses"], responses, "GET ")) == []
    assert continued == expected["continued"]

    # The comparisons above would also pass if the recording lacked what it is meant to contain.
    states = {responses[f"executions/{execution}"]["state"] for execution in executions.values()}
    assert states == {"COMPLETED", "FAILED", "WAITING", "IN_DOUBT", "PENDING"}
    (large,) = responses[f"executions/{executions['large']}/result"]["documents"]
    assert large["value"]["text"] == data_directory.LARGE_TEXT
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
