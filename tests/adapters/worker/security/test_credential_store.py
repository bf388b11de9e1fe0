"""Cluster credentials are decrypted where they are used and reloaded for a new version."""

import base64
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import pytest

from molecule.config import Limits
from molecule.definition import package
from molecule.definition.resources.build_results import Connection
from molecule.model.errors import CredentialUnavailable
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.runtime.opened_process import OpenedProcess
from molecule.worker.runtime.process_cache import ProcessCache
from molecule.worker.security.credential_store import Credentials
from tests.components.builders import REGISTRY
from tests.fakes.executions import a_process, documents
from tests.fakes.node_side import NodeSide, Owners

FILES = {
    "processes/p.yaml": """
molecule: 2
process: p
steps:
  - {id: hide, type: data.sign, connection: key, from: iban, retry: {max: 1, first: 1ms}}
""",
    "connections/key.yaml": "connection: key\nconnector: data\n",
    "environments/test.yaml": """
environment: test
connections:
  key: {credential: sign-key}
""",
}


class OpenVault:
    """Seals nothing, so that tests can read what is kept."""

    def unseal(self, encrypted: c.SealedValue, *, environment: str, name: str, version: int) -> str:
        assert (environment, name, version > 0) == ("test", "sign-key", True)
        if encrypted.master_key != "k1":
            raise CredentialUnavailable(f"{name} is sealed with another master key")
        return encrypted.value.decode()


def packages() -> ProcessCache:
    """With one version, called v1, and no credential yet."""
    made = package.build({path: text.encode() for path, text in FILES.items()}, "test", REGISTRY)
    assert made.findings == ()
    found = ProcessCache(REGISTRY, Limits(), Credentials(OpenVault()))
    found.put("v1", made.versions[0].package)
    found.put("environment:test", made.environment_settings)
    return found


def give(known: ProcessCache, version: int, value: str = "", *, master_key: str = "k1") -> None:
    """What the node sends before an order."""
    sealed = c.SealedValue(master_key=master_key, value=(value or "v" * 32).encode())
    result = w.SealedCredential(environment="test", name="sign-key", version=version, sealed=sealed)
    content = w.SealedCredentials(version=version, credentials=[result]).SerializeToString()
    known.put("credentials:test", content)


class Client:
    """Knows its secret, and whether it was closed."""

    def __init__(self, secret: str) -> None:
        self.secret = secret
        self.is_closed = False

    async def open(self) -> None: ...

    async def close(self) -> None:
        self.is_closed = True

    async def test(self) -> str:
        return "here"


@pytest.fixture
def made(monkeypatch: pytest.MonkeyPatch) -> list[Client]:
    """Every client that is made, in order."""
    found: list[Client] = []

    def client(self: Connection, credential: Callable[[str], str]) -> Client:
        found.append(Client(credential(self.config.text("credential"))))
        return found[-1]

    monkeypatch.setattr(Connection, "client", client)
    return found


@contextmanager
def using(known: ProcessCache) -> Iterator[OpenedProcess]:
    with known.using("v1", "test") as opened:
        yield opened


async def test_a_newer_version_makes_a_client_anew_and_the_old_one_ends_with_its_last_user(
    made: list[Client],
) -> None:
    known = packages()
    give(known, 1, "old-secret")
    with using(known) as before:
        await before.client("key")
        give(known, 2, "new-secret")
        with using(known) as behind:
            await behind.client("key")
            await known.close_unused()
            assert [one.secret for one in made] == ["old-secret", "new-secret"]
            assert not made[0].is_closed, "somebody is in the middle of it"
    await known.close_unused()
    assert [one.is_closed for one in made] == [True, False]


async def test_the_same_version_keeps_its_client(made: list[Client]) -> None:
    known = packages()
    for master_key in ("k1", "k2"):
        give(known, 1, master_key=master_key)
        with using(known) as opened:
            await opened.client("key")
    assert len(made) == 1


async def test_a_credential_that_was_rotated_ends_no_more_when_the_old_one_does(
    made: list[Client],
) -> None:
    """Its process may run again tonight only; until then people would be told of it for nothing."""
    known = packages()
    claims = base64.urlsafe_b64encode(b'{"exp": 1900000000}').decode().rstrip("=")
    give(known, 1, f"e30.{claims}.x")
    with known.using("v1", "test") as opened:
        await opened.client("key")
    assert known.clients.expiries() == {("test", "sign-key"): 1_900_000_000}
    give(known, 2)
    assert known.clients.expiries() == {}


async def test_an_order_that_was_held_up_does_not_bring_an_old_value_back(
    made: list[Client],
) -> None:
    known = packages()
    for version, value in ((2, "new-secret"), (1, "old-secret")):
        give(known, version, value)
    with using(known) as opened:
        await opened.client("key")
    assert [one.secret for one in made] == ["new-secret"]


@pytest.mark.parametrize(
    ("master_key", "told"),
    [
        ("", "connection key needs the credential sign-key, which is not set in test: molecule "),
        ("k9", "the credential of connection key is unavailable: sign-key is sealed with another"),
    ],
)
async def test_without_its_credential_nothing_is_sent_and_it_is_tried_again(
    master_key: str, told: str
) -> None:
    known = packages()
    if master_key:
        give(known, 1, master_key=master_key)
    node = NodeSide()
    owners = Owners(a_process("steps: [{id: it, type: stop}]"), documents({"iban": "DE02"}), node)
    owners.packages = known  # type: ignore[assignment]  # it opens what it was given
    ended = await owners.run()
    assert (ended.state, ended.error_code) == ("FAILED", "credential_unavailable")
    assert ended.error.startswith(told)
    assert [step.retries for step in ended.steps] == [1]
