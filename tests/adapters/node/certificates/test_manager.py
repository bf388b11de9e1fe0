"""Nodes renew their certificates over real links, follow their authorities, and take new files."""

import itertools
import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from prometheus_client import CollectorRegistry

from molecule.api.routes.cluster.certificates import CertificatesShape
from molecule.cli.local import ca_files
from molecule.config import Limits, NodeConfig, TlsFiles
from molecule.model.errors import Forbidden
from molecule.node.certificates import manager, node_certificate
from molecule.node.certificates.manager import CertificateManager, VoterCertificateClient
from molecule.rpc.peer_channels import PeerChannels
from molecule.rpc.pki import certificate_authorities, certificate_renewal, certificates
from molecule.rpc.pki.certificates import KeyPair
from molecule.rpc.server import PeerServer
from molecule.telemetry.metrics.certificate_metrics import CertificateMetrics
from molecule.wire.v1 import certificates_pb2 as k

LIMITS = Limits()
DUE, OVER, FRESH = (timedelta(days=days) for days in (70, 95, 0))


@dataclass
class Node:
    """The manager of one node with its files; `addresses` are where it finds the others."""

    config: NodeConfig
    manager: CertificateManager
    channels: PeerChannels
    addresses: dict[str, str]
    registry: CollectorRegistry

    def held(self, kind: str = "node") -> certificate_renewal.LeafCertificate:
        """What is in its file."""
        files = self.config.tls if kind == "node" else self.config.http_tls
        assert files is not None
        trusted = Path(self.config.tls.ca).read_bytes()
        return certificate_renewal.parse_leaf(Path(files.certificate).read_bytes(), trusted)


class Site:
    """Folders of nodes of one cluster, and its authority."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.ca, self.key = ca_files.create_ca("local", folder)

    def issue(self, node: str, age: timedelta) -> None:
        """Certificates that were made so long ago."""
        pair = KeyPair(self.ca.read_bytes(), self.key.read_bytes())
        begun, at = datetime.now(UTC) - age, self.folder / node
        made = certificates.issue_node(
            pair, cluster="local", node=node, addresses=["h1"], now=begun
        )
        certificates.write(made, at / "node.pem", at / "node.key")
        made = certificates.issue_gateway(
            pair, cluster="local", name=node, addresses=["h1"], now=begun
        )
        certificates.write(made, at / "gateway.pem", at / "gateway.key")

    def node(self, name: str, age: timedelta, *, has_key: bool = False) -> Node:
        """A node with a copy of its own of the authority's certificate, and perhaps of its key."""
        at = self.folder / name
        at.mkdir()
        shutil.copy(self.ca, at / "ca.pem")
        if has_key:
            shutil.copy(self.key, at / "ca.key")
        self.issue(name, age)
        files = {
            kind: TlsFiles(
                ca=str(at / "ca.pem"),
                certificate=str(at / f"{kind}.pem"),
                key=str(at / f"{kind}.key"),
            )
            for kind in ("node", "gateway")
        }
        config = NodeConfig(
            cluster="local",
            id=name,
            data=str(at),
            tls=files["node"],
            http_tls=files["gateway"],
            ca_key=str(at / "ca.key") if has_key else None,
            admin_token_file="unused",
        )
        channels = PeerChannels(node_certificate.load(config), limits=LIMITS)
        addresses: dict[str, str] = {}
        registry = CollectorRegistry()
        times = itertools.count(1.0, 1000.0)  # nothing is held back for having been tried just now
        manager = CertificateManager(
            config,
            channels,
            VoterCertificateClient(
                channels, me=name, voters=lambda: tuple(addresses), address_of=addresses.get
            ),
            metrics=CertificateMetrics(registry),
            loop_s=lambda: next(times),
        )
        return Node(config, manager, channels, addresses, registry)


@asynccontextmanager
async def answering(node: Node, *, gone: str = "") -> AsyncIterator[str]:
    """The node's port for other nodes; its address."""
    server = PeerServer("127.0.0.1:0", node.channels.credentials, limits=LIMITS)
    node.manager.register(server, is_gone=lambda name: name == gone)
    await server.start()
    try:
        yield f"127.0.0.1:{server.port}"
    finally:
        await server.stop()
        await node.channels.close()


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Site:
    monkeypatch.setattr(manager, "_RPC_TIMEOUT_S", 60.0)
    return Site(tmp_path)


async def test_due_certificates_are_renewed_by_a_node_that_has_the_ca_key(site: Site) -> None:
    n1, n2 = site.node("n1", FRESH, has_key=True), site.node("n2", DUE)
    before, key = n2.held(), Path(n2.config.tls.key).read_bytes()
    async with answering(n1) as address:
        n2.addresses |= {"n1": address}
        await n2.manager.check()
        await n1.manager.check()
        shown = CertificatesShape.model_validate(n1.manager.view())
        assert [one.node for one in shown.seen] == ["n2"]
    for kind in ("node", "gateway"):
        assert n2.held(kind).expires_at - datetime.now(UTC) > timedelta(days=89)
    assert n2.held().addresses == before.addresses == ("h1",)
    assert (
        n2.channels.credentials.current.fingerprint == n2.held().fingerprint != before.fingerprint
    )
    assert Path(n2.config.tls.key).read_bytes() == key
    assert {item["state"] for item in n2.manager.view()["items"]} == {"valid"}
    await n2.channels.close()


async def test_a_node_that_has_the_key_renews_its_own_even_when_they_have_expired(
    site: Site,
) -> None:
    n1 = site.node("n1", OVER, has_key=True)
    await n1.manager.check()
    assert n1.manager.expiry_message() == ""
    assert n1.held().expires_at - datetime.now(UTC) > timedelta(days=89)


async def test_a_node_knows_when_the_first_certificate_of_each_node_ends(site: Site) -> None:
    n1, n2 = site.node("n1", DUE), site.node("n2", FRESH)
    await n1.manager.check()
    await n2.manager.check()
    async with answering(n1) as address:
        n2.addresses |= {"n1": address, "n3": "127.0.0.1:1"}
        ends = await n2.manager.expiries()
        assert ends["n3"] is None, "nobody answers there"
        for node in (n1, n2):
            end = ends[node.config.id]
            assert end is not None
            assert end.at_ms == node.held(end.kind).expires_at.timestamp() * 1000
        # Of a node that nobody asks, what it showed.
        n2.channels.credentials.seen["w1"] = Path(n1.config.tls.certificate).read_bytes()
        seen = (await n2.manager.expiries())["w1"]
        assert seen is not None
        assert seen.at_ms == n1.held().expires_at.timestamp() * 1000
        # It spoke to this node long ago, and to others with what it has now.
        old = Path(site.node("w2", OVER).config.tls.certificate)
        n2.channels.credentials.seen["w2"] = old.read_bytes()
        assert (await n2.manager.expiries())["w2"] is None
    await n2.channels.close()


async def test_a_node_that_was_removed_gets_no_new_certificate(site: Site) -> None:
    n1, n2 = site.node("n1", FRESH, has_key=True), site.node("n2", DUE)
    before = n2.held()
    async with answering(n1, gone="n2") as address:
        n2.addresses |= {"n1": address}
        await n2.manager.check()
    assert n2.held() == before
    assert "n2 was removed from the cluster" in n2.manager.view()["problem"]
    await n2.channels.close()


async def test_without_a_key_anywhere_the_reason_is_told_and_the_old_one_stays(site: Site) -> None:
    n1, n2 = site.node("n1", FRESH), site.node("n2", DUE)
    before = n2.held()
    async with answering(n1) as address:
        n2.addresses |= {"n1": address}
        await n2.manager.check()
    view = n2.manager.view()
    assert "n1 does not have the CA key (`ca_key`)" in view["problem"]
    assert (n2.held(), view["items"][0]["state"]) == (before, "due")
    await n2.channels.close()


async def test_a_renewal_problem_clears_when_the_certificate_is_renewed_externally(
    site: Site,
) -> None:
    n2 = site.node("n2", DUE)
    await n2.manager.check()
    assert "could not be renewed" in n2.manager.view()["problem"]
    site.issue("n2", FRESH)
    await n2.manager.check()
    assert n2.manager.view()["problem"] == ""


async def test_nodes_follow_a_change_of_authority_step_by_step(site: Site) -> None:
    n1, n2 = site.node("n1", FRESH, has_key=True), site.node("n2", FRESH)
    ca, key = Path(n1.config.tls.ca), Path(str(n1.config.ca_key))
    async with answering(n1) as address:
        n2.addresses |= {"n1": address}
        for name in ("trust", "sign", "forget"):
            step = ca_files.next_rotation_step(ca, key)
            assert step.name == name
            ca_files.apply_rotation_step(step, ca, key)
            for node in (n1, n2):
                await node.manager.check()
            assert Path(n2.config.tls.ca).read_bytes() == step.authorities_pem
            first = certificate_authorities.to_pem(
                certificate_authorities.parse(step.authorities_pem)[:1]
            )
            signers = {n.held(kind).signer for n in (n1, n2) for kind in ("node", "gateway")}
            assert signers == {certificate_authorities.fingerprint(first)}, name
    await n2.channels.close()


async def test_expired_certificates_are_reported_with_a_command_until_new_files_appear(
    site: Site,
) -> None:
    n1 = site.node("n1", OVER)
    await n1.manager.check()
    result = n1.manager.expiry_message()
    assert result.startswith("certificates_expired: node n1: node expired at 20")
    assert "molecule ca issue --offline --config" in result
    ca_files.issue_in_place(ca_files.load_ca(site.ca, site.key), n1.config)
    await n1.manager.check()
    assert n1.manager.expiry_message() == ""
    assert n1.channels.credentials.current.fingerprint == n1.held().fingerprint


async def test_files_that_others_would_refuse_replace_nothing(site: Site) -> None:
    n1 = site.node("n1", FRESH)
    await n1.manager.check()
    used = n1.channels.credentials.current
    site.issue("n1", OVER)
    for _ in range(2):
        await n1.manager.check()
    assert "has expired, so the node keeps using the valid one" in n1.manager.view()["problem"]
    Path(n1.config.tls.key).write_bytes(site.key.read_bytes())
    for _ in range(2):
        await n1.manager.check()
    assert "does not match the certificate" in n1.manager.view()["problem"]
    assert n1.channels.credentials.current == used
    site.issue("n1", FRESH)
    await n1.manager.check()
    assert n1.manager.view()["problem"] == ""


async def test_when_certificates_end_is_a_metric(site: Site) -> None:
    n1 = site.node("n1", FRESH)
    await n1.manager.check()
    name = "molecule_certificate_expiry_timestamp_seconds"
    ends = {
        kind: n1.registry.get_sample_value(name, {"kind": kind}) for kind in ("node", "gateway")
    }
    assert ends["node"] == n1.held().expires_at.timestamp()
    site.issue("n1", DUE)
    await n1.manager.check()
    assert n1.registry.get_sample_value(name, {"kind": "node"}) == n1.held().expires_at.timestamp()
    assert n1.held().expires_at.timestamp() < ends["node"]
    authority = n1.registry.get_sample_value(name, {"kind": "authority"})
    assert authority == certificates.expires_at(site.ca.read_bytes()).timestamp()


async def test_a_node_renews_in_nobody_elses_name(site: Site) -> None:
    n1, n2 = site.node("n1", FRESH, has_key=True), site.node("n2", FRESH)
    async with answering(n1) as address:
        n2.addresses |= {"n1": address}
        voters = VoterCertificateClient(
            n2.channels, me="n2", voters=lambda: ("n1",), address_of=n2.addresses.get
        )
        asked = k.RenewRequest(
            certificate=Path(n1.config.tls.certificate).read_bytes(),
            request=certificate_renewal.create_request(
                n2.held().holder, Path(n2.config.tls.key).read_bytes()
            ),
        )
        with pytest.raises(Forbidden, match="cannot renew the certificate of"):
            await voters.renew(asked)
    await n2.channels.close()


async def test_a_renewed_certificate_for_another_node_replaces_no_file(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Else the node would not start again."""
    n1, n2 = site.node("n1", FRESH, has_key=True), site.node("n2", DUE)
    files = [Path(n2.config.tls.certificate), Path(n1.config.tls.certificate)]
    before, wrong = (file.read_bytes() for file in files)

    async def renew(*_: object) -> bytes:
        return wrong

    monkeypatch.setattr(n1.manager.signer, "renew", renew)
    async with answering(n1) as address:
        n2.addresses |= {"n1": address}
        await n2.manager.check()
    assert files[0].read_bytes() == before
    assert "does not match this node's identity and key" in n2.manager.view()["problem"]
    await n2.channels.close()


async def test_new_files_that_are_due_do_not_wait_for_what_failed_with_the_old_ones(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(manager, "_RENEWAL_RETRY_S", float("inf"))
    n1, n2 = site.node("n1", FRESH, has_key=True), site.node("n2", DUE)
    await n2.manager.check()
    async with answering(n1) as address:
        n2.addresses |= {"n1": address}
        await n2.manager.check()
        assert n2.held().expires_at - datetime.now(UTC) < timedelta(days=30)
        site.issue("n2", DUE)
        await n2.manager.check()
    await n2.channels.close()
    assert n2.held().expires_at - datetime.now(UTC) > timedelta(days=89)
