"""A join token fetches only the settings and keys of its role, and only with `share_keys`."""

from types import SimpleNamespace

import pytest

from molecule.access.policy import Actor, ActorKind
from molecule.cli.install.node_enrollment import JoinToken
from molecule.cli.server import node_files
from molecule.model.errors import Conflict, MoleculeError
from molecule.node.actions.administration import membership
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.rpc.pki import certificate_signing
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.one_node import OneNode

SETTINGS = """\
zone: a
hub: {}
security: {profile: regulated}
backup: {to: "s3://bucket", credential: "file:secret", ca: /usr/share/store.pem}
"""


class Voter:
    def __init__(self, node, folder, **overrides):
        (folder / "secret").write_text("s3 secret")
        (folder / "settings.yaml").write_text(SETTINGS)
        (folder / "etc").mkdir()
        server = node_files.ServerOptions(host="n1.example.com", settings=folder / "settings.yaml")
        shared = node_files.new_cluster("shop").overridden_by(server.read_settings())
        files = node_files.for_server(shared, server, data=str(folder))
        config = node_files.write_first(folder / "etc", files, server).model_copy(update=overrides)
        self.actions = membership.MembershipActions(
            config=config,
            forwarder=node.forwarder,
            state=lambda: node.state,
            addresses=MemberAddresses(config),
            replica_locator=None,
            change=None,
            leader=lambda: "n1",
        )

    async def invite(self, role):
        token = (await self.actions._handle_create_join_token(call(role=role)))["token"]
        request = certificate_signing.create_request("new").request_pem.decode()
        self.fields = {"cluster": "shop", "secret": JoinToken.parse(token).secret, "node": "new"}
        self.fields |= {"role": role, "addresses": []}
        self.fields |= {"node_request": request, "gateway_request": request}
        return (await self.actions._handle_preflight(call(**self.fields)))["settings"]

    async def join(self, **changes):
        return await self.actions._handle_join(call(**self.fields | changes))


def call(**arguments):
    return SimpleNamespace(arguments=arguments, actor=Actor(ActorKind.TOKEN, "admin"), within_s=5)


@pytest.fixture(autouse=True)
def _cluster_time(node: OneNode, monkeypatch):
    monkeypatch.setattr(membership, "wall_ms", lambda: node.state.time_ms)


async def test_a_voter_gets_everything_until_it_is_removed(node, tmp_path):
    voter = Voter(node, tmp_path)
    settings = await voter.invite("voter")
    assert "zone" not in settings
    assert settings["hub"] == {"public": []}
    assert settings["backup"]["ca"] == "/usr/share/store.pem"
    files = (await voter.join())["files"]
    assert files[settings["backup"]["credential"].removeprefix("file:")] == "s3 secret"
    assert files["ca.key"] == (tmp_path / "etc" / "ca.key").read_text()
    assert (await voter.join())["files"] == files
    await node.commit_command(forget_node=c.ForgetNode(node="new"))
    with pytest.raises(MoleculeError, match="used"):
        await voter.join()


async def test_a_worker_gets_only_the_master_key(node, tmp_path):
    voter = Voter(node, tmp_path)
    assert set(await voter.invite("worker")) == {"cluster", "limits", "master_key", "security"}
    with pytest.raises(MoleculeError, match="worker"):
        await voter.join(role="voter")
    assert set((await voter.join())["files"]) == {"ca.pem", "master.key"}
    with pytest.raises(MoleculeError, match="worker"):
        await voter.join(role="voter")
    with pytest.raises(Conflict, match="name of a voter"):
        await voter.join(node="n1")


async def test_nothing_is_shared_by_default(node, tmp_path):
    voter = Voter(node, tmp_path, share_keys=False)
    assert await voter.invite("voter") is None
    assert (await voter.join())["files"] == {}
