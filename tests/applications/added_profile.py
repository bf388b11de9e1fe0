"""A shipped profile as `molecule connector add` leaves it in a repository, pointed at a peer."""

import asyncio
import json
import uuid
from collections.abc import Mapping
from importlib import import_module
from typing import Any

from molecule.component.clients.token_store import AccessToken, Refresh
from molecule.definition.imported import catalog, connector_file, profile_connection
from molecule.model.settings.connection_gate_policy import NO_GATE
from molecule.worker.runtime.opened_process import OpenedProcess
from tests.applications.peer import Peer, Record
from tests.fakes.load_history import LoadHistory
from tests.fakes.loads import Load


def profile_of(name: str) -> connector_file.ConnectorFile:
    return connector_file.read(catalog.content(name))


def real_peer_class(name: str) -> type[Peer] | None:
    """Return the peer that runs the real application, which a mock of it may stand beside."""
    peer = peer_class(f"{name}_real") or peer_class(name)
    return peer if peer and peer.is_real else None


def peer_class(name: str) -> type[Peer] | None:
    """Return the `PEER` of a profile, or None if it has no module in `peers`."""
    module = f"tests.applications.peers.{name.replace('-', '_')}"
    try:
        return import_module(module).PEER
    except ModuleNotFoundError as error:
        if error.name != module:
            raise
        return None


class _Credentials:
    """The secrets and the shared OAuth2 tokens that a cluster would store."""

    environment = "test"

    def __init__(self, values: Mapping[str, str]) -> None:
        self._values, self._tokens, self._lock = dict(values), {}, asyncio.Lock()

    def __call__(self, name: str) -> str:
        return self._values[name]

    async def shared_token(self, name: str, purpose: str, refresh: Refresh, *, rejected: str):
        async with self._lock:
            if purpose not in self._tokens or self._tokens[purpose].text == rejected:
                issued, now = await refresh(self._values[name]), asyncio.get_running_loop().time()
                self._values[name] = issued.refresh_token or self._values[name]
                self._tokens[purpose] = AccessToken(
                    issued.access_token, now + issued.renew_in_s, now + issued.expires_in_s
                )
            return self._tokens[purpose]


class _Opened(OpenedProcess):
    secrets: Mapping[str, _Credentials]

    async def new_client(self, connection):
        secrets = self.secrets.get(connection) or next(iter(self.secrets.values()))
        return self.process.connections[connection].client(secrets)

    def gate(self, connection):
        # A vendor's rate limit would only make the test wait.
        return NO_GATE


class AddedProfile:
    """Runs processes that use the profile. The connector and the connection are both `name`."""

    def __init__(self, name: str, peer: Peer, credentials: Mapping[str, str] | None = None) -> None:
        self.name, self.peer, self.file = name, peer, profile_of(name)
        new = profile_connection.connection_for(name, self.file, peer.answers)
        self.files = {
            f"connectors/{name}.yaml": catalog.content(name).decode(),
            f"connections/{name}.yaml": new.text(),
        }
        self.environment = {
            setting: peer.local(value) if setting.endswith("_url") else value
            for setting, value in new.environment.items()
        }
        self.environment["tls"] = "off"
        secrets = {f"{name}-{k}": value for k, value in (credentials or peer.credentials).items()}
        assert secrets.keys() == new.credentials.keys()
        self.credentials = _Credentials(secrets)
        self._history = LoadHistory()

    def has(self, record: str, action: str) -> bool:
        """Return whether the record type has a step such as `create`."""
        return f"{record}.{action}" in self.file.api.operations

    def load(self, steps: list[Record], *inputs: Any, connections: Mapping | None = None) -> Load:
        """Return an execution of these steps. Further `connections` are as for `Load`."""
        own = {self.name: (self.file.protocol, json.dumps(self.environment))}
        text = f"steps: {json.dumps(steps)}\n"
        # A `save` step keeps its locks in the cluster.
        new_load = self._history.load if '.save"' in text else Load
        load = new_load(text, {**own, **(connections or {})}, *inputs, files=self.files)
        # Idempotency keys derive from the execution's ID, and an application may remember them.
        load.execution = f"e{uuid.uuid4().hex}"
        sign_in(load, self)
        return load

    def step(self, operation: str, **settings: Any) -> Record:
        return {
            "id": "call",
            "type": f"{self.name}.{operation}",
            "connection": self.name,
        } | settings

    async def run(self, operation: str, document: Any = None, **settings: Any) -> list[Any]:
        """Run one step of the profile, and return its output. It must not warn."""
        load = self.load([self.step(operation, **settings)], document or {})
        outcome = await load.outcome()
        assert outcome.state == "COMPLETED", f"{operation}: {outcome.error}"
        assert not load.warnings
        return outcome.values

    async def test_connection(self) -> str:
        """Do what **Test connection** does. Raises `StepError` if the sign-in fails."""
        kind, settings = "odata.function", {"name": "Unused"}
        if self.file.protocol == "http":
            kind, settings = "http.request", {}
        load = self.load([self.step("", type=kind, **settings)])  # The step is never run.
        return await load.packages.opened.test(self.name)


def sign_in(load: Load, *profiles: AddedProfile) -> None:
    """Give an execution the credentials of these profiles' connections."""
    load.packages.opened = _Opened(load.packages.opened.process)
    load.packages.opened.secrets = {one.name: one.credentials for one in profiles}
