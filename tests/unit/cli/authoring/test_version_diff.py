"""`process diff`: two versions side by side, and a version beside a folder."""

import json
from typing import Any

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition import package, version_description
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell

OLD, NEW = "ab" * 32, "cd" * 32
LOOKS = "molecule: 2\nprocess: orders\nsteps:\n  - {id: see, type: log, message: hello}\n"
KEEPS = LOOKS + "  - {id: keep, type: table.put, table: t, key: k, value: v}\n"


def stored_version(version: str, text: str) -> dict[str, Any]:
    """A version as the node process tells it."""
    files = {"processes/orders.yaml": text.encode(), "environments/dev.yaml": b"environment: dev"}
    registry, limits = discover(extensions=False), Limits()
    (built,) = package.build(files, "dev", registry).versions
    result = version_description.of_package(built.package, registry, limits)
    effects = [
        {name: getattr(one, name) for name in ("step", "type", "effect", "connection", "digest")}
        for one in result.effects
    ]
    return {
        "process": "orders",
        "version": version,
        "files": dict(result.files),
        "effects": effects,
    }


@pytest.fixture(autouse=True)
def orders(service: FakeGatewayService) -> None:
    """Active in two environments, in another version each."""
    places = {"dev": NEW, "prod": OLD}
    service.resources["process/orders"] = {
        "process": "orders",
        "deployments": [
            {"environment": name, "version": version, "replaced": OLD if name == "dev" else ""}
            for name, version in places.items()
        ],
        "versions": [{"version": version} for version in (OLD, NEW)],
    }
    service.resources[f"version/orders/{OLD}"] = stored_version(OLD, LOOKS)
    service.resources[f"version/orders/{NEW}"] = stored_version(NEW, KEEPS)


@pytest.mark.parametrize(("from_", "to"), [("prod", "dev"), ("abab", "cdcdcd")])
def test_two_versions_differ_in_text_and_effects(shell: Shell, from_: str, to: str) -> None:
    result = shell.run("process", "diff", "orders", "--from", from_, "--to", to)
    assert result.code == 4
    lines = [" ".join(line.split()) for line in result.stdout.splitlines()]
    assert "+ - {id: keep, type: table.put, table: t, key: k, value: v}" in lines
    assert lines[-1] == "added keep table.put idempotent -"


def test_an_environment_alone_is_compared_with_what_it_replaced(shell: Shell) -> None:
    result = shell.run("process", "diff", "orders", "--to", "dev", "-o", "json")
    actual = json.loads(result.stdout)
    assert (actual["from"]["version"], actual["to"]["version"]) == (OLD, NEW)
    nothing = shell.run("process", "diff", "orders", "--to", "prod")
    assert (nothing.code, "no previous version is recorded for prod" in nothing.stderr) == (2, True)


def test_the_same_version_has_no_difference(shell: Shell) -> None:
    result = shell.run("process", "diff", "orders", "--from", "dev", "--to", NEW[:12])
    assert (result.code, result.stdout) == (0, "")
    assert "are the same version" in result.stderr


def test_a_folder_is_compared_with_what_is_active(shell: Shell) -> None:
    (shell.folder / "processes").mkdir()
    written = shell.folder / "processes" / "orders.yaml"
    written.write_text(KEEPS)
    assert shell.run("process", "diff", "orders", "-f", ".", "--from", "dev").code == 0
    written.write_text(
        KEEPS.replace("put, table: t, key: k, value: v", "delete, table: t, key: k").rstrip()
    )
    result = shell.run("process", "diff", "orders", "-f", ".", "--from", "dev")
    assert result.code == 4
    assert result.stdout.startswith("--- dev/processes/orders.yaml\n+++ ./processes/orders.yaml\n")
    assert "\\ No newline at end of file\n" in result.stdout
    assert result.stdout.split()[-5:] == ["changed", "keep", "table.delete", "idempotent", "-"]


def test_invalid_arguments_are_refused_with_the_valid_choices(shell: Shell) -> None:
    result = shell.run("process", "diff", "orders", "--from", "prd", "--to", "dev")
    assert result.code == 2
    assert "prd does not identify a version of orders" in result.stderr
    assert "prod (abababababab)" in result.stderr
    result = shell.run("process", "diff", "orders", "-f", ".")
    assert "you must choose a version" in result.stderr
    result = shell.run("process", "diff", "orders", "-f", ".", "--to", "dev")
    assert "--to and --file cannot be used together" in result.stderr
    (shell.folder / "processes").mkdir()
    (shell.folder / "processes" / "orders.yaml").write_text(KEEPS.replace("table.put", "table.pt"))
    result = shell.run("process", "diff", "orders", "-f", ".", "--from", "dev")
    assert (result.code, "processes/orders.yaml:5:" in result.stderr) == (1, True)
