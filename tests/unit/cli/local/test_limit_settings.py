"""The limits in a node's configuration are checked by name and by value."""

import pytest

from molecule.cli.local.serve import node_config
from molecule.cluster.state import replicated_limits
from molecule.config import NodeConfig
from molecule.model.errors import InvalidConfig


def configured(limits: dict[str, int], environ: dict[str, str] | None = None) -> NodeConfig:
    tls = {"ca": "a", "certificate": "b", "key": "c"}
    settings = {"id": "n1", "data": "d", "tls": tls, "admin_token_file": "t", "limits": limits}
    return node_config(settings, environ or {}, source="node.yaml")


@pytest.mark.parametrize(
    ("name", "hint"),
    [
        ("door_answer_ms", "rename it to gateway_response_ms"),
        ("volatile_steps_recorded", "did you mean volatile_steps_recorded_max"),
        ("colour", "check its name in docs/reference/configuration.md"),
    ],
)
def test_an_unknown_limit_is_refused_with_a_hint(name: str, hint: str) -> None:
    with pytest.raises(InvalidConfig, match=f"limits.{name}: unknown setting; {hint}"):
        configured({name: 7})
    with pytest.raises(InvalidConfig, match=f"MOLECULE_LIMITS__{name.upper()}: .* {hint}"):
        configured({}, {f"MOLECULE_LIMITS__{name.upper()}": "7"})


def test_a_renamed_limit_keeps_its_protobuf_field() -> None:
    config = configured({"stale_commands_recorded_max": 7})
    assert replicated_limits.to_wire(config.limits, config.timing).late_words_told_max == 7


@pytest.mark.parametrize(
    "name", ["volatile_sample_every", "volatile_grace_ms", "volatile_steps_recorded_max"]
)
def test_a_limit_for_which_zero_means_none_accepts_it(name: str) -> None:
    assert getattr(configured({name: 0}).limits, name) == 0
