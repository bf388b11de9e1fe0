"""`molecule retention`: destructive commands ask for confirmation."""

import pytest

from molecule.cli.client.cluster_snapshot import ClusterSnapshot, NodeSnapshot
from molecule.cli.commands import retention
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell


@pytest.mark.parametrize(("more", "asks"), [((), True), (("--yes",), False), (("--plan",), False)])
def test_a_purge_asks_first(
    shell: Shell, service: FakeGatewayService, more: tuple[str, ...], *, asks: bool
) -> None:
    service.resources["retention"] = {}
    result = shell.run("retention", "purge", "--class", "history", *more)
    assert (not shell.nodes.requests) == asks
    assert ("add --yes" in result.stderr) == asks


def test_disks_are_those_that_any_node_knows() -> None:
    """Only the leader hears the others: whoever else answers knows its own disk alone."""
    own, other = ({"node": name, "used_percent": part} for name, part in (("n1", 3), ("n2", 91)))
    answers = {"n1": {"disks": [own]}, "n2": {"disks": [other]}, "n3": {}}
    seen = ClusterSnapshot(
        0, [NodeSnapshot("", name, "", {"retention": answers[name]}) for name in answers], {}
    )
    assert retention.merge_disk_reports(answers["n1"], seen) == [own, other]


@pytest.mark.parametrize("option", ["--class", "--older-than"])
def test_a_variable_that_was_not_set_purges_nothing(
    shell: Shell, service: FakeGatewayService, option: str
) -> None:
    result = shell.run("retention", "purge", option, "", "--yes")

    assert (result.code, result.stderr.splitlines()[0]) == (2, f"error: {option} is empty")
    assert service.calls == []


def test_the_first_line_names_a_full_voter_that_the_level_disregards() -> None:
    disks = [{"node": "n1", "used_percent": 3}, {"node": "n3", "used_percent": 99}]
    line = retention.headline({"level": "roomy", "fullest_node": "n1", "disks": disks})
    assert line == "fullest disk: n3 (99% used); the cluster's disk pressure level: roomy"
