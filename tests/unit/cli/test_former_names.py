"""Renamed commands, flags and settings work under both their current and their former names."""

import json
from pathlib import Path

import pytest

from molecule.cli.local.serve import node_config
from molecule.cluster.state import replicated_limits
from molecule.config import NodeConfig
from molecule.model.errors import InvalidConfig
from molecule.model.settings.limits import FORMER_LIMIT_NAMES
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell


def configured(limits: dict[str, int], environ: dict[str, str] | None = None) -> NodeConfig:
    tls = {"ca": "a", "certificate": "b", "key": "c"}
    settings = {"id": "n1", "data": "d", "tls": tls, "admin_token_file": "t", "limits": limits}
    return node_config(settings, environ or {}, source="node.yaml")


@pytest.mark.parametrize(("new", "old"), FORMER_LIMIT_NAMES.items())
def test_a_limit_has_either_name_but_not_both(new: str, old: str) -> None:
    for name in (new, old):
        config = configured({name: 7})
        assert getattr(config.limits, new) == 7
        assert configured({}, {f"MOLECULE_LIMITS__{name.upper()}": "7"}) == config
        assert NodeConfig.model_validate_json(config.model_dump_json()) == config
        assert json.loads(config.model_dump_json())["limits"][old] == 7
    message = f"{new} and its former name {old} are both set"
    with pytest.raises(InvalidConfig, match=message):
        configured({new: 7, old: 7})
    with pytest.raises(InvalidConfig, match=message):
        configured({old: 7}, {f"MOLECULE_LIMITS__{new.upper()}": "7"})


def test_a_renamed_limit_keeps_its_protobuf_field() -> None:
    config = configured({"stale_commands_recorded_max": 7})
    assert replicated_limits.to_wire(config.limits, config.timing).late_words_told_max == 7


@pytest.mark.parametrize(
    "name", ["volatile_sample_every", "volatile_grace_ms", "volatile_steps_recorded_max"]
)
def test_a_limit_for_which_zero_means_none_accepts_it(name: str) -> None:
    assert getattr(configured({name: 0}).limits, name) == 0


def test_a_key_is_released(shell: Shell, service: FakeGatewayService) -> None:
    process = {"process": "echo", "deployments": [], "versions": [], "held_keys": []}
    service.resources["settle_key/echo"] = process
    assert shell.run("process", "release-key", "echo", "N14228").code == 0
    assert [json.loads(call.json)["concurrency_key"] for call in service.calls] == ["N14228"]


@pytest.mark.parametrize("kind", ["override", "lever"])
def test_changes_are_filtered_by_overrides(
    shell: Shell, service: FakeGatewayService, kind: str
) -> None:
    service.resources["changes"] = {"items": [], "next": None}
    assert shell.run("cluster", "changes", "--kind", kind).code == 0
    (call,) = service.calls
    assert call.query["kind"] == "lever"


def test_an_existing_cluster_is_left_alone(shell: Shell, tmp_path: Path) -> None:
    command = ("cluster", "create", str(tmp_path / "new"), "--node", "n1=192.0.2.11")
    assert shell.run(*command, "--if-missing").code == 0
    assert shell.run(*command, "--if-missing").code == 0
    assert shell.run(*command).code != 0
