"""`molecule ca`: CA and certificate files, and the certificate status of nodes."""

import json
import os
import stat
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
import yaml

from molecule.cli.local import ca_files, cluster_folder, serve
from molecule.cli.local.cluster_folder import Layout
from molecule.rpc.pki import (
    certificate_authorities,
    certificate_renewal,
    certificate_signing,
    certificates,
)
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell

OLD, NEW = "a" * 64, "b" * 64


def view(node: str, *, signed_by: str = OLD, trusted: tuple[str, ...] = (OLD,), **more: Any) -> Any:
    """As `GET /api/v1/certificates` answers."""
    ends = {"expires_at_ms": 2_000_000_000_000, "signs": True}
    item = {
        "kind": "node",
        "path": "node.pem",
        "state": "valid",
        "expires_at_ms": 1_900_000_000_000,
        "renews_at_ms": 1_890_000_000_000,
        "fingerprint": "c" * 64,
        "signed_by": signed_by,
    }
    return {
        "node": node,
        "now_ms": 1_800_000_000_000,
        "items": [item | more.pop("item", {})],
        "authorities": [{"fingerprint": each, **ends} for each in trusted],
        "has_authority_key": False,
        "problem": "",
        "seen": [],
        **more,
    }


def member(node: str, at: str = "") -> dict[str, Any]:
    return {"id": node, "up": True, "http_address": at}


@pytest.fixture
def authority(shell: Shell) -> Path:
    """The folder of an authority that `ca init` made."""
    assert shell.run("ca", "init", "--cluster", "local", "--into", "ca").code == 0
    return shell.folder / "ca"


def test_an_authority_is_made_once_and_its_key_is_private(shell: Shell, authority: Path) -> None:
    assert stat.S_IMODE((authority / "ca.key").stat().st_mode) == 0o600
    before = (authority / "ca.key").read_bytes()
    result = shell.run("ca", "init", "--cluster", "local", "--into", "ca")
    assert (result.code, "an existing CA is never overwritten" in result.stderr) == (1, True)
    assert (authority / "ca.key").read_bytes() == before


def test_certificates_are_issued_without_a_cluster_for_a_node_or_for_a_request(
    shell: Shell, authority: Path
) -> None:
    common = ("--offline", "--cluster", "local", "--node", "n1", "--address", "10.0.0.1:7443")
    key = ("--ca-key", str(authority / "ca.key"))
    assert shell.run("ca", "issue", *common, *key, "--into", "n1").code == 0
    loaded = certificates.load(
        ca=authority / "ca.pem",
        certificate=Path("n1/node.pem"),
        key=Path("n1/node.key"),
        cluster="local",
        name="n1",
    )
    assert loaded.identity.uri == "spiffe://local/node/n1"
    Path("asked").write_bytes(certificate_signing.create_request("whatever").request_pem)
    result = shell.run("ca", "issue", *common, *key, "--request", "asked", "--role", "gateway")
    made = certificate_renewal.parse_leaf(
        result.stdout.encode(), (authority / "ca.pem").read_bytes()
    )
    assert (made.holder.uri, made.addresses) == ("spiffe://local/gateway/n1", ("10.0.0.1",))
    assert shell.run("ca", "issue", *key).code == 2
    assert shell.run("ca", "issue", "--offline", *key).code == 2


def configured(authority: Path, *, front: str) -> str:
    """The file of a node whose certificate for HTTPS has this name."""
    config = {
        "cluster": "local",
        "id": "n1",
        "data": "data",
        "http": "h1.example.org:7443",
        "tls": {"ca": "ca.pem", "certificate": "node.pem", "key": "node.key"},
        "http_tls": {"ca": "ca.pem", "certificate": f"{front}.pem", "key": f"{front}.key"},
        "admin_token_file": "unused",
    }
    file = authority / "config.yaml"
    file.write_text(yaml.safe_dump(config))
    return str(file)


def test_certificates_of_a_configured_node_are_replaced_in_place_and_looked_at(
    shell: Shell, authority: Path
) -> None:
    named = ("--config", configured(authority, front="gateway"))
    issue = ("ca", "issue", "--offline", *named, "--ca-key", str(authority / "ca.key"))
    assert shell.run(*issue, "--address", "h2").code == 0
    keys = [(authority / name).read_bytes() for name in ("node.key", "gateway.key")]
    assert shell.run(*issue).code == 0, "again, with the names and the keys that it has"
    assert keys == [(authority / name).read_bytes() for name in ("node.key", "gateway.key")]
    trusted = (authority / "ca.pem").read_bytes()
    assert certificate_renewal.parse_leaf(
        (authority / "gateway.pem").read_bytes(), trusted
    ).addresses == ("h2",)
    result = json.loads(shell.run("ca", "status", *named, "-o", "json").stdout)
    assert [(row["kind"], row["state"]) for row in result["items"]] == [
        ("node", "valid"),
        ("gateway", "valid"),
        ("authority", "valid"),
    ]


def test_a_public_certificate_for_https_is_left_to_whom_it_is_from(
    shell: Shell, authority: Path
) -> None:
    """Browsers would refuse one of the cluster's own in its place."""
    made = certificates.create_authority("a public one")
    certificates.write(made, authority / "public.pem", authority / "public.key")
    named = ("--config", configured(authority, front="public"))
    result = shell.run("ca", "issue", "--offline", *named, "--ca-key", str(authority / "ca.key"))
    assert (result.code, "public.pem was issued by a different CA" in result.stderr) == (0, True)
    assert (authority / "public.pem").read_bytes() == made.certificate_pem
    assert (authority / "node.pem").exists()


def test_a_file_replaced_by_root_keeps_its_owner(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """`ca rotate` and `ca issue` as root took the key of the authority away from a node."""
    key = tmp_path / "ca.key"
    key.touch()
    if os.geteuid() == 0:
        os.chown(key, 4711, 4711)
    given = []
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    # By its name it could be another file by then: who may write to the folder could choose which.
    monkeypatch.setattr(os, "fchown", lambda _, user, group: given.append((user, group)))
    owner = key.stat()
    certificates.write_file(key, b"new", mode=0o600)
    assert given == [(owner.st_uid, owner.st_gid)]


def test_the_status_names_each_node_and_what_is_to_be_done(
    shell: Shell, service: FakeGatewayService
) -> None:
    seen = {"node": "w1", "expires_at_ms": 1, "signed_by": OLD}
    service.resources |= {
        "certificates": view("n1", item={"state": "expired"}, problem="no key", seen=[seen]),
        "nodes": {"items": [member("n1", "n1:1"), member("w1")], "next": None},
    }
    result = shell.run("ca", "status")
    assert result.code == 0, result.stderr
    assert [line.split()[:3] for line in result.stdout.splitlines()[2:]] == [
        ["n1", "node", "expired"],
        ["w1", "node", "expired"],
    ]
    assert "n1: certificates_expired; on that node's machine" in result.stderr
    assert "n1: no key" in result.stderr


@pytest.mark.parametrize("has_key", [True, False])
def test_certificates_that_nobody_renews_have_no_time_of_renewal(
    shell: Shell, service: FakeGatewayService, has_key: bool
) -> None:
    service.resources["certificates"] = view("n1", has_authority_key=has_key)
    service.resources["nodes"] = {"items": [member("n1", "n1:1")], "next": None}
    result = shell.run("ca", "status")
    assert ("2029-11-22" in result.stdout) is has_key
    assert ("install new ones before 2030-03-17" in result.stderr) is not has_key


def test_an_authority_is_changed_only_while_nobody_is_locked_out(
    shell: Shell, service: FakeGatewayService, authority: Path
) -> None:
    ca, rotate = (
        authority / "ca.pem",
        ("ca", "rotate", "--yes", "--ca-key", str(authority / "ca.key")),
    )
    service.resources["nodes"] = {"items": [member("n1", "n1:1"), member("w1")], "next": None}
    service.resources["certificates"] = view("n1")
    assert shell.run(*rotate).code == 0
    old, new = (
        certificate_authorities.fingerprint(certificate_authorities.to_pem([one]))
        for one in certificate_authorities.parse(ca.read_bytes())
    )
    before = ca.read_bytes()
    result = shell.run(*rotate)
    assert (result.code, "n1 does not trust the same CAs yet" in result.stderr) == (1, True)
    assert "no running node has `ca_key`" in result.stderr
    assert ca.read_bytes() == before
    service.resources["certificates"] = view("n1", signed_by=old, trusted=(old, new))
    assert shell.run(*rotate).code == 0
    service.resources["certificates"] = view("n1", signed_by=old, trusted=(new, old))
    result = shell.run(*rotate)
    assert "n1 still presents a certificate from the old CA" in result.stderr
    assert "worker node w1 has not presented a new certificate yet" in result.stderr
    seen = {"node": "w1", "expires_at_ms": 1, "signed_by": new}
    service.resources["certificates"] = view("n1", signed_by=new, trusted=(new, old), seen=[seen])
    assert shell.run(*rotate).code == 0
    assert certificate_authorities.fingerprint(ca.read_bytes()) == new


def test_a_client_takes_over_the_authorities_of_its_cluster(
    shell: Shell, service: FakeGatewayService
) -> None:
    trusted = shell.folder / ".molecule" / "ca.pem"
    trusted.write_bytes(certificates.create_authority("local").certificate_pem)
    actual = certificates.create_authority("local").certificate_pem
    service.resources["authority/"] = {"cluster": "local", "ca": actual.decode()}
    result = shell.run("ca", "trust")
    assert result.code == 0, result.stderr
    assert trusted.read_bytes() == actual
    assert "is already up to date" in shell.run("ca", "trust").stderr


def test_a_folder_that_was_off_for_too_long_starts_with_new_certificates(tmp_path: Path) -> None:
    place = cluster_folder.create(tmp_path / "site", Layout(nodes=1, worker_nodes=1))
    key, trusted = place.folder / "ca.key", place.ca.read_bytes()
    begun = datetime.now(UTC) - timedelta(days=100)
    for node in place.nodes:
        config = serve.load_config(node.config, {})
        assert not ca_files.reissue_expired(config, key), "they are good"
        old = certificates.issue_node(
            ca_files.load_ca(place.ca, key),
            cluster="local",
            node=node.id,
            addresses=["h1"],
            now=begun,
        )
        certificates.write(old, node.folder / "node.pem", node.folder / "node.key")
        assert not ca_files.reissue_expired(config, tmp_path / "none"), "no key, nothing is touched"
        assert ca_files.reissue_expired(config, key)
        found = certificate_renewal.parse_leaf((node.folder / "node.pem").read_bytes(), trusted)
        assert (found.addresses, found.expires_at > datetime.now(UTC)) == (("h1",), True)
