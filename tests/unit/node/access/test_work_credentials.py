"""Which credentials and OAuth2 tokens reach the worker node w1. The only voter is n1."""

import hashlib
from types import SimpleNamespace

import pytest

from molecule.cluster.state.records.credential import CredentialName
from molecule.config import Limits
from molecule.definition import package
from molecule.definition.resources import credential_names
from molecule.model.errors import CredentialUnavailable, Forbidden, NotFound
from molecule.node.access.peer_access import PeerAccess
from molecule.node.access.work_credentials import WorkCredentials
from molecule.node.documents.package_cache import PackageCache
from molecule.node.replication.proposer import GroupResult
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.security.credential_store import Credentials
from tests.components.builders import REGISTRY
from tests.unit.cluster.builders import ENVIRONMENT, Replica, reason

OWNER = f"credentials:{ENVIRONMENT}"
NAMES = ("own-key", "child-key", "other-key", "replaced-key", "hook-token", "hook-path")
SIGN = "{{id: sign, type: data.sign, connection: {}, from: iban}}".format
SETTINGS = f"""
environment: {ENVIRONMENT}
connections:
  own: {{credential: own-key}}
  child: {{credential: child-key}}
  other: {{credential: other-key}}
  hook: {{base_url: "https://hooks.example.com", credential: hook-token}}
routes:
  team: {{by: slack, connection: hook, credential: hook-path}}
"""
FILES = {
    "processes/orders.yaml": "molecule: 2\nprocess: orders\n"
    f"steps: [{SIGN('own')}, {{id: call, type: call, process: child}}]",
    "processes/child.yaml": "molecule: 2\nprocess: child\ntrigger: {type: called}\n"
    f"steps: [{SIGN('child')}]",
    "processes/other.yaml": f"molecule: 2\nprocess: other\nsteps: [{SIGN('other')}]",
    "connections/own.yaml": "connection: own\nconnector: data",
    "connections/child.yaml": "connection: child\nconnector: data",
    "connections/other.yaml": "connection: other\nconnector: data",
    "connections/hook.yaml": "connection: hook\nconnector: http\nauth: {type: bearer}",
}


class Voter:
    def __init__(self, **options):
        self.replica, self.tests, self.stored = Replica(**options), [], {}
        self.replica.register("w1", voter=False, slots=4)
        self.replica.deploy("other")
        self.apply(SETTINGS)
        for name in NAMES:
            self.set(name, name)
        self.access = PeerAccess(
            state=lambda: self.replica.state,
            addresses=SimpleNamespace(voters=("n1",), learners=()),
            catch_up=self.catch_up,
            tests_on=lambda _node: self.tests,
            credentials=WorkCredentials(
                state=lambda: self.replica.state, read=self.read, limits=Limits()
            ),
        )
        self.node_cache = PackageCache(
            read=self.read,
            environment_digest=lambda _name: "",
            limits=Limits(),
            read_credentials=lambda request: self.access.read_credentials("w1", request),
        )

    async def catch_up(self):
        pass

    async def read(self, owner, _slot):
        return self.stored[owner]

    def apply(self, settings):
        files = FILES | {f"environments/{ENVIRONMENT}.yaml": settings}
        built = package.build({k: v.encode() for k, v in files.items()}, ENVIRONMENT, REGISTRY)
        assert built.findings == ()
        self.stored |= {f"version/{each.process}/v1": each.package for each in built.versions}
        self.stored[f"environment/{ENVIRONMENT}"] = built.environment_settings
        self.digest = hashlib.sha256(built.environment_settings).hexdigest()
        self.replica.say(put_environment={"environment": ENVIRONMENT, "digest": self.digest})

    def set(self, name, value):
        sealed = c.SealedValue(master_key="0" * 16, data_key=b"key", value=value.encode())
        version = self.replica.state.credentials_version + 1
        command = {"environment": ENVIRONMENT, "name": name, "version": version, "sealed": sealed}
        self.replica.say(set_credential=command)

    def pinned(self):
        return {
            "environment": ENVIRONMENT,
            "environment_digest": self.digest,
            "credentials_version": self.replica.state.credentials_version,
        }

    async def for_run(self, process):
        order = w.RunExecution(process=process, version="v1", **self.pinned())
        return (await self.node_cache.needed_by(w.ToWorker(run=order)))[-1].content

    async def for_test(self, **fields):
        self.tests = [w.TestConnection(**fields, **self.pinned())]
        order = w.ToWorker(request={"test_connection": self.tests[0]})
        return (await self.node_cache.needed_by(order))[-1].content

    async def propose(self, *commands):
        async def commit(groups):
            return [GroupResult(1, self.replica.commit(*group).outcomes) for group in groups]

        results = await self.access.propose("w1", [[command] for command in commands], commit)
        return [result.outcomes[0] for result in results]

    def credential(self, name):
        return self.replica.state.credentials[CredentialName(ENVIRONMENT, name)]

    def token_command(self, kind, name, *, holder="h", **fields):
        version = self.credential(name).version
        body = {"environment": ENVIRONMENT, "name": name, "version": version, "holder": holder}
        return c.Command(version=1, **{kind: body | fields})


@pytest.fixture
def voter():
    return Voter()


def with_values(content):
    listed = w.SealedCredentials.FromString(content).credentials
    return {credential.name for credential in listed if credential.HasField("sealed")}


async def test_an_execution_gets_the_credentials_of_its_own_and_called_processes(voter):
    voter.replica.start("own", "w1")
    assert with_values(await voter.for_run("orders")) == {"own-key", "child-key"}
    with pytest.raises(Forbidden, match="no work assigned"):
        await voter.for_run("other")
    with pytest.raises(Forbidden, match="no work assigned"):
        await voter.access.require_package("w1", OWNER, "sealed")


async def test_tests_and_deliveries_get_only_the_credentials_of_their_connection(voter):
    tested = await voter.for_test(process="orders", version="v1", connection="child")
    assert with_values(tested) == {"child-key"}
    with pytest.raises(Forbidden):
        await voter.for_run("orders")
    delivered = await voter.for_test(delivery={"route": "team"})
    assert with_values(delivered) == {"hook-token", "hook-path"}


async def test_a_worker_node_never_gets_all_credentials():
    voter = Voter()
    voter.replica.start("own", "w1")
    with pytest.raises(Forbidden):
        await voter.access.require_package("w1", OWNER, "sealed")


async def test_credentials_are_not_chosen_by_other_settings_than_the_orders(voter):
    voter.replica.start("own", "w1")
    scope = {"process": "orders", "version": "v1", "environment_digest": "earlier"}
    with pytest.raises(NotFound, match="just changed"):
        await voter.access.read_credentials("w1", p.PackageRequest(owner=OWNER, scope=scope))


async def test_a_worker_merges_the_credentials_of_its_orders_in_any_sequence(voter):
    store = Credentials(SimpleNamespace(unseal=lambda sealed, **_: sealed.value.decode()))
    voter.replica.start("own", "w1")
    voter.replica.start("other", "w1", process="other")
    delayed = await voter.for_run("orders")
    voter.set("own-key", "rotated")
    voter.replica.say(delete_credential={"environment": ENVIRONMENT, "name": "child-key"})

    for content, expected in (
        ((await voter.for_run("other"), delayed), "own-key"),
        ((await voter.for_run("orders"), delayed), "rotated"),
    ):
        for update in content:
            store.put(ENVIRONMENT, update)
        assert store.value(ENVIRONMENT, "c", "own-key") == expected
        assert store.value(ENVIRONMENT, "c", "other-key") == "other-key"
        with pytest.raises(CredentialUnavailable, match="not set"):
            store.value(ENVIRONMENT, "c", "child-key")


async def test_token_commands_for_other_credentials_are_refused_without_failing_the_batch(voter):
    voter.replica.start("own", "w1")
    untouched = voter.credential("other-key")
    locked, stored, own = await voter.propose(
        voter.token_command("lock_tokens", "other-key", lock_ms=1_000),
        voter.token_command("store_tokens", "other-key", holder="", tokens=b"new"),
        voter.token_command("lock_tokens", "own-key", lock_ms=1_000),
    )
    assert (reason(locked), reason(stored)) == ("not_assigned", "not_assigned")
    assert voter.credential("other-key") == untouched
    assert own.facts["answer"] == "locked"


async def test_the_lock_holder_stores_a_rotated_token_after_its_work_has_ended(voter):
    token = voter.replica.start("own", "w1")
    await voter.propose(voter.token_command("lock_tokens", "own-key", lock_ms=1_000))
    voter.replica.end("own", token)
    outcomes = await voter.propose(
        voter.token_command("store_tokens", "own-key", holder="guess", tokens=b"wrong"),
        voter.token_command("store_tokens", "own-key", tokens=b"rotated"),
    )
    assert list(map(reason, outcomes)) == ["not_assigned", "not_assigned"]
    assert voter.credential("own-key").tokens.encrypted == b"rotated"


async def test_a_running_execution_refreshes_tokens_after_the_settings_have_changed(voter):
    voter.replica.start("own", "w1")
    await voter.for_run("orders")
    voter.apply(SETTINGS.replace("own-key", "replaced-key"))
    (outcome,) = await voter.propose(voter.token_command("lock_tokens", "own-key", lock_ms=1_000))
    assert outcome.facts["answer"] == "locked"


def test_an_extensions_connection_file_may_name_credentials_that_the_environment_overrides(voter):
    files = {"connections/own.yaml": "options: {credential: replaced-key, keys: [first-key]}"}
    settings = voter.stored[f"environment/{ENVIRONMENT}"]
    assert credential_names.of_files(files, settings, Limits()) == {"own-key", "first-key"}
