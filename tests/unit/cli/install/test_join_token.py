"""The join token stays private, and a lost response does not use it up."""

import io
import ssl
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import httpx2
import pytest

from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.failures import ExitCode, Failure, from_problem
from molecule.cli.commands import cluster
from molecule.cli.install import node_enrollment
from molecule.cli.install.node_enrollment import JoinToken
from molecule.cli.local import cluster_folder
from molecule.cli.local.cluster_folder import LocalNode
from molecule.client.context_file import Context
from molecule.rpc.pki import certificate_authorities, certificates
from tests.unit.cli.conftest import Shell


def test_the_token_comes_from_stdin(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    used: list[tuple[JoinToken, str]] = []

    def obtain(_address: str, token: JoinToken, *, reason: str, **_: Any) -> None:
        used.append((token, reason))

    monkeypatch.setattr(node_enrollment, "enroll_node", obtain)
    monkeypatch.setattr("sys.stdin", io.StringIO(f"mjt_ours_{'a' * 64}_s3cret\n"))
    asked = ["join", "https://n1:8443", "--token", "-", "--folder", str(tmp_path), "--no-start"]
    cluster.app([*asked, "--reason", "growth"], result_action="return_value")
    assert used == [(JoinToken("ours", "a" * 64, "s3cret"), "growth")]


def test_enrollment_is_retried_with_the_same_keys_after_a_lost_response(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    """With others the token would count as used by somebody else."""
    asked: list[bytes] = []
    joined: list[object] = []

    def answer(request: httpx2.Request) -> httpx2.Response:
        asked.append(request.content)
        if len(asked) == 1:
            raise httpx2.ReadError("the node process went away")
        if len(asked) == 2:
            problem = {"code": "outcome_unknown", "detail": "", "retryable": True}
            return httpx2.Response(504, json={**problem, "definite": False})
        return httpx2.Response(200, json={"ca": "-"})

    def to_node(known: Context, *, reason: str) -> ClusterClient:
        assert reason == "growth"
        return ClusterClient(known, reason=reason, transport=httpx2.MockTransport(answer))

    monkeypatch.setattr(node_enrollment, "fetch_verified_ca", lambda *_: "-")
    monkeypatch.setattr(node_enrollment, "ClusterClient", to_node)
    monkeypatch.setattr(cluster_folder, "write_joined", lambda *told, **_: joined.append(told))
    place = LocalNode("n4", tmp_path / "n4", http="127.0.0.1:1", rpc="127.0.0.1:2")
    node_enrollment.enroll_node(
        "n1:1", JoinToken("local", "0" * 64, "s"), node=place, folder=tmp_path, reason="growth"
    )
    assert len(asked) == 3
    assert len(set(asked)) == len(joined) == 1


def test_no_authority_is_trusted_that_the_token_does_not_name(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    """Who sat in between could add one of another kind, and be given the secret of the token."""
    ours, other = (certificates.create_authority("local").certificate_pem for _ in range(2))
    hidden = other.replace(b" CERTIFICATE", b" TRUSTED CERTIFICATE")
    fields = {"cluster": "local", "ca": (ours + hidden).decode()}
    client = httpx2.Client(
        transport=httpx2.MockTransport(lambda _: httpx2.Response(200, json=fields))
    )
    monkeypatch.setattr(httpx2, "Client", lambda **_: client)
    trusted = tmp_path / "ca.pem"
    token = JoinToken("local", certificate_authorities.fingerprint(ours), "s")
    trusted.write_text(node_enrollment.fetch_verified_ca("https://n1:1", token))

    assert len(ssl.create_default_context(cafile=trusted).get_ca_certs()) == 1


def test_address_that_can_be_none_is_told(shell: Shell) -> None:
    token = f"mjt_local_{'0' * 64}_secret"
    result = shell.run("cluster", "join", "n1:port", "--token", token)

    assert result.code == 1
    assert result.stderr.startswith(
        "error: join: https://n1:port did not respond as a Molecule node"
    )


def test_the_ca_is_requested_again_while_the_node_restarts(monkeypatch: pytest.MonkeyPatch) -> None:
    ca = certificates.create_authority("local").certificate_pem
    responses = [
        httpx2.Response(503, json={"code": "unavailable", "retryable": True}),
        httpx2.Response(200, json={"cluster": "local", "ca": ca.decode()}),
    ]
    client = httpx2.Client(transport=httpx2.MockTransport(lambda _: responses.pop(0)))
    monkeypatch.setattr(httpx2, "Client", lambda **_: client)
    monkeypatch.setattr(node_enrollment, "_RETRY_PAUSE_S", 0)
    token = JoinToken("local", certificate_authorities.fingerprint(ca), "s")

    assert node_enrollment.fetch_verified_ca("https://n1:1", token) == ca.decode()


def test_a_later_refusal_does_not_hide_an_unknown_outcome(monkeypatch: pytest.MonkeyPatch) -> None:
    unknown = from_problem("join", {"code": "outcome_unknown", "retryable": True}, context="")
    monkeypatch.setattr(node_enrollment, "_RETRY_PAUSE_S", 0)

    with pytest.raises(Failure, match="unreachable") as raised:
        node_enrollment._retry_while_unavailable(
            Mock(side_effect=[unknown, Failure("unreachable")])
        )

    assert raised.value.code is ExitCode.OUTCOME_UNKNOWN
