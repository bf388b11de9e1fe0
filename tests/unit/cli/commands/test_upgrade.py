"""`molecule upgrade`: its output, and when it advises against an upgrade."""

import json

import httpx2
import pytest

from tests.fakes.door import FakeDoor
from tests.unit.cli.conftest import Shell


def answered(*, ok: bool | None) -> dict[str, object]:
    check = {"check": "disk", "ok": ok, "told": "the disk of n2 is nearly full", "then": "purge"}
    return {"node": "n1", "may_upgrade": ok is not False, "checks": [check]}


@pytest.mark.parametrize(("ok", "code"), [(True, 0), (None, 0), (False, 1)])
def test_preflight_ends_with_1_when_a_check_failed(
    shell: Shell, service: FakeDoor, ok: bool | None, code: int
) -> None:
    service.resources["upgrade_preflight/"] = answered(ok=ok)
    said = shell.run("upgrade", "preflight")
    assert said.code == code
    assert "disk" in said.stdout
    assert ("the cluster is not ready for an upgrade" in said.stderr) is (ok is False)


def test_status_shows_the_nodes_and_what_waits(shell: Shell, service: FakeDoor) -> None:
    node = {"id": "n2", "software": "0.1.0", "rules": 5, "up": True, "voter": True}
    told = {"rules": 5, "newest_rules": 6, "waits_for": ["n2"], "nodes": [node], "upgrades": []}
    told["switches_on"] = ["Awaited.notify", "begin_bulk", "pause_queue"]
    service.resources["upgrade_status/"] = told
    said = shell.run("upgrade", "status")
    assert said.code == 0
    assert "0.1.0" in said.stdout
    assert "  begin bulk, pause queue\n" in said.stdout
    assert json.loads(shell.run("upgrade", "status", "-o", "json").stdout) == told


@pytest.mark.parametrize(("old", "code"), [(["n1"], 0), (["n1", "n2"], 1)])
def test_a_node_of_the_old_version_sends_nobody_away(
    shell: Shell, service: FakeDoor, monkeypatch: pytest.MonkeyPatch, old: list[str], code: int
) -> None:
    """0.1.0 has no such path; the first node of a context may be the last one to be upgraded."""
    service.resources["upgrade_status/"] = {"nodes": [], "switches_on": []}
    detail = "nothing is served at /api/v1/upgrade; see /api/openapi.json"
    unknown = {"code": "not_found", "title": "not found", "detail": detail, "definite": True}
    answer = shell.nodes.handle_request

    def handle(request: httpx2.Request) -> httpx2.Response:
        return httpx2.Response(404, json=unknown) if request.url.host in old else answer(request)

    monkeypatch.setattr(shell.nodes, "handle_request", handle)
    said = shell.run("upgrade", "status")
    assert said.code == code, said.stderr
    assert ("run an older version" in said.stderr) is (code == 1)


@pytest.mark.parametrize("sure", [True, False])
def test_finalize_asks_first_for_there_is_no_way_back(
    shell: Shell, service: FakeDoor, *, sure: bool
) -> None:
    service.resources["upgrade_finalize/"] = {"rules": 6, "repeated": False}
    said = shell.run("upgrade", "finalize", "--reason", "a quiet week", *(["--yes"] * sure))
    assert bool(shell.nodes.requests) is sure
    assert ("add --yes" in said.stderr) is not sure
