"""`molecule upgrade`: its output, and when it advises against an upgrade."""

import json

import httpx2
import pytest

from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell


def check_response(*, ok: bool | None) -> dict[str, object]:
    check = {"check": "disk", "ok": ok, "told": "the disk of n2 is nearly full", "then": "purge"}
    return {"node": "n1", "may_upgrade": ok is not False, "checks": [check]}


@pytest.mark.parametrize(("ok", "code"), [(True, 0), (None, 0), (False, 1)])
def test_preflight_ends_with_1_when_a_check_failed(
    shell: Shell, service: FakeGatewayService, ok: bool | None, code: int
) -> None:
    service.resources["upgrade_preflight/"] = check_response(ok=ok)
    result = shell.run("upgrade", "preflight")
    assert result.code == code
    assert "disk" in result.stdout
    assert ("the cluster is not ready for an upgrade" in result.stderr) is (ok is False)


def test_status_shows_the_nodes_and_what_waits(shell: Shell, service: FakeGatewayService) -> None:
    node = {"id": "n2", "software": "0.1.0", "rules": 5, "up": True, "voter": True}
    fields = {"rules": 5, "newest_rules": 6, "waits_for": ["n2"], "nodes": [node], "upgrades": []}
    fields["switches_on"] = ["Awaited.notify", "begin_bulk", "pause_queue"]
    service.resources["upgrade_status/"] = fields
    result = shell.run("upgrade", "status")
    assert result.code == 0
    assert "0.1.0" in result.stdout
    assert "  begin bulk, pause queue\n" in result.stdout
    assert json.loads(shell.run("upgrade", "status", "-o", "json").stdout) == fields


@pytest.mark.parametrize(("old", "code"), [(["n1"], 0), (["n1", "n2"], 1)])
def test_upgrade_status_skips_nodes_of_the_old_version(
    shell: Shell,
    service: FakeGatewayService,
    monkeypatch: pytest.MonkeyPatch,
    old: list[str],
    code: int,
) -> None:
    """0.1.0 has no such path; the first node of a context may be the last one to be upgraded."""
    service.resources["upgrade_status/"] = {"nodes": [], "switches_on": []}
    detail = "nothing is served at /api/v1/upgrade; see /api/openapi.json"
    unknown = {"code": "not_found", "title": "not found", "detail": detail, "definite": True}
    answer = shell.nodes.handle_request

    def handle(request: httpx2.Request) -> httpx2.Response:
        return httpx2.Response(404, json=unknown) if request.url.host in old else answer(request)

    monkeypatch.setattr(shell.nodes, "handle_request", handle)
    result = shell.run("upgrade", "status")
    assert result.code == code, result.stderr
    assert ("run an older version" in result.stderr) is (code == 1)


@pytest.mark.parametrize("sure", [True, False])
def test_finalize_asks_first_for_there_is_no_way_back(
    shell: Shell, service: FakeGatewayService, *, sure: bool
) -> None:
    service.resources["upgrade_finalize/"] = {"rules": 6, "repeated": False}
    result = shell.run("upgrade", "finalize", "--reason", "a quiet week", *(["--yes"] * sure))
    assert bool(shell.nodes.requests) is sure
    assert ("add --yes" in result.stderr) is not sure


@pytest.mark.parametrize(("newest", "code"), [(8, 0), (9, 1)])
def test_finalize_fails_if_an_old_node_calls_its_own_version_final(
    shell: Shell, service: FakeGatewayService, newest: int, code: int
) -> None:
    old = {"id": "n1", "rules": 8, "up": True, "voter": True}
    service.resources["upgrade_status/"] = {"nodes": [old, old | {"id": "n2", "rules": newest}]}
    service.resources["upgrade_finalize/"] = {"rules": 8, "repeated": True}
    result = shell.run("upgrade", "finalize", "--yes")
    assert (result.code, "previous version: n1" in result.stderr) == (code, bool(code))
