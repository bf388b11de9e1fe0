"""The configuration of a node: what it refuses, and that it says which field and why."""

import json
from pathlib import Path
from typing import Any

import pytest

from molecule.cli.local import serve
from molecule.cli.local.serve import node_config
from molecule.model.errors import InvalidConfig

_GIVEN: dict[str, Any] = {
    "id": "n1",
    "data": "data",
    "tls": {"ca": "ca.pem", "certificate": "n1.pem", "key": "n1.key"},
    "admin_token_file": "admin.sha256",
}


def peers(*names: str) -> list[dict[str, str]]:
    return [{"id": name, "rpc": f"{name}.example:7400"} for name in names]


@pytest.mark.parametrize(
    ("settings", "told"),
    [
        ({"limits": {"page_size_max": 0}}, r"limits: .*page_size_max must be at least 1"),
        (
            {"limits": {"wait_ms_max": -1}},
            r"wait_ms_max must be at least 1; limits cannot be disabled",
        ),
        (
            {"limits": {"entry_bytes_max": 8_388_608}},
            r"entry_bytes_max: .*less than or equal to 4194304",
        ),
        ({"limits": {"page_size": 5}}, r"limits\.page_size: "),
        ({"timing": {"heartbeat_ms": 1_000}}, "lease_ms must be at least three times heartbeat_ms"),
        ({"timing": {"election_min_ms": 600}}, "election_min_ms must be less than election_max_ms"),
        ({"slots": 0}, "slots: "),
        ({"master_key": "bmV2ZXIgd3JpdGUgaXQgaGVyZQ=="}, "master_key: "),
        ({"peers": peers("n2", "n3", "n4")}, r"peers must include this node \(n1\)"),
        ({"peers": peers("n1", "n2", "n2")}, "peers lists the same node more than once"),
        ({"peers": peers("n1", "n2")}, "2 voters: use 1, 3, 5 or 7"),
        (
            {"role": "worker", "join": True, "peers": peers("n2")},
            "`join` cannot be used with `role: worker`",
        ),
        ({"role": "worker"}, "peers must list cluster members and must not include this node"),
        (
            {"join": True, "peers": peers("n1", "n2")},
            "peers must list cluster members and must not include this node",
        ),
    ],
)
def test_an_invalid_setting_is_refused_with_its_field(settings: dict[str, Any], told: str) -> None:
    node_config(_GIVEN, {}, source="n1.yaml")
    with pytest.raises(InvalidConfig, match=rf"(?s)n1\.yaml: .*{told}"):
        node_config({**_GIVEN, **settings}, {}, source="n1.yaml")


def test_a_variable_overrides_a_field_and_is_checked_like_it() -> None:
    environ = {"MOLECULE_LIMITS__PAGE_SIZE_MAX": "7", "MOLECULE_CONTEXT": "elsewhere"}
    assert node_config(_GIVEN, environ, source="n1.yaml").limits.page_size_max == 7
    with pytest.raises(InvalidConfig, match="page_size_max must be at least 1"):
        node_config(_GIVEN, {"MOLECULE_LIMITS__PAGE_SIZE_MAX": "0"}, source="n1.yaml")


def test_every_duration_has_its_default_and_relaxed_makes_it_four_times_as_long() -> None:
    normal = node_config(_GIVEN, {}, source="n1.yaml").effective_timing
    relaxed = node_config({**_GIVEN, "timing_profile": "relaxed"}, {}, source="n1.yaml")
    assert normal.model_dump() == {
        "election_min_ms": 300,
        "election_max_ms": 600,
        "step_down_ms": 600,
        "raft_keepalive_ms": 100,
        "heartbeat_ms": 250,
        "lease_ms": 2_500,
        "lease_margin_ms": 250,
        "link_ping_ms": 500,
        "link_silence_ms": 2_000,
        "link_redial_max_ms": 1_000,
    }
    # What a renewal that came just before the leader died still allows.
    assert normal.lease_ms - normal.heartbeat_ms >= 2_000
    times_four = {name: 4 * ms for name, ms in normal.model_dump().items()}
    assert relaxed.effective_timing.model_dump() == times_four


def test_a_master_key_is_not_repeated_and_its_file_lies_beside_the_configuration(
    tmp_path: Path,
) -> None:
    with pytest.raises(InvalidConfig) as refused:
        node_config({**_GIVEN, "master_key": "bmV2ZXI="}, {}, source="n1.yaml")
    assert "bmV2ZXI" not in str(refused.value)
    (tmp_path / "n1.yaml").write_text(json.dumps({**_GIVEN, "master_key": "file:../m.key"}))
    read = serve.load_config(tmp_path / "n1.yaml", {"MOLECULE_SLOTS": "3"})
    assert read.master_key == f"file:{tmp_path.parent / 'm.key'}"
    assert (
        serve.load_config(tmp_path / "n1.yaml", {"MOLECULE_MASTER_KEY": "env:K"}).master_key
        == "env:K"
    )


@pytest.mark.parametrize("text", ["logs,error_messages", '["logs", "error_messages"]'])
def test_a_variable_holds_a_list(text: str) -> None:
    config = node_config(_GIVEN, {"MOLECULE_SITE__SHARE": text}, source="node.yaml")
    assert config.site.share == ("logs", "error_messages")


def test_every_list_and_map_can_come_from_a_variable() -> None:
    variables = {
        "MOLECULE_SITE__ENVIRONMENTS": "prod",
        "MOLECULE_HUB__ADDRESS": "hub.test:7444",
        "MOLECULE_HUB__PUBLIC": "[::1]:7444",
        "MOLECULE_CREDENTIALS_FROM": "env:A*, file:/run/secrets",
        "MOLECULE_LABELS": '{"zone": "a"}',
    }
    config = node_config(_GIVEN, variables, source="node.yaml")
    assert config.site.environments == ("prod",)
    assert config.hub.public == ("[::1]:7444",)
    assert config.credentials_from == ("env:A*", "file:/run/secrets")
    assert config.labels == {"zone": "a"}


def test_an_invalid_variable_is_named_instead_of_the_file() -> None:
    with pytest.raises(InvalidConfig, match=r"^MOLECULE_SITE__SHARE: site.share.0: .*'logs'"):
        node_config(_GIVEN, {"MOLECULE_SITE__SHARE": "log"}, source="node.yaml")
