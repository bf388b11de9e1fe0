"""Which packages a worker needs before it can do what it is told, wherever they are read from."""

import asyncio
import hashlib
from collections.abc import Awaitable, Callable
from typing import Final

import structlog

from molecule.cluster import credential_views
from molecule.cluster.state import ClusterState
from molecule.config import Limits
from molecule.model.errors import DamagedData, MoleculeError, NotFound
from molecule.node.payloads import Payloads
from molecule.storage.state_store import StateStore
from molecule.wire.v1 import worker_pb2 as w

_log = structlog.get_logger()

_SETTINGS: Final = "settings"
_SEALED: Final = "sealed"

_CREDENTIALS: Final = "credentials:"

_MEANWHILE_S: Final = 0.5
"""So long others are asked for what the log brings anyway: later orders wait behind this one."""
_REST_S: Final = 5.0
"""So long nobody is asked for that when it was in vain."""

_Asked = (
    w.RunExecution | w.RunTrigger | w.RunVolatile | w.DryRun | w.EvaluateDoor | w.TestConnection
)

ReadPackage = Callable[[str, str], Awaitable[bytes]]
"""The bytes in a slot of a version or environment."""


class StoredPackages:
    """What lies in this voter's own store, or is a document of the voters."""

    def __init__(
        self, *, state: Callable[[], ClusterState], store: StateStore, payloads: Payloads
    ) -> None:
        self._state = state
        self._store = store
        self._payloads = payloads

    async def read(self, owner: str, slot: str) -> bytes:
        """The bytes; `NotFound` while this copy is behind."""
        if slot == _SEALED:
            environment = owner.removeprefix(_CREDENTIALS)
            return credential_views.sealed(self._state(), environment).SerializeToString()
        row = await self._store.payload(owner, slot)
        if row is None:
            raise NotFound(f"{owner} is not in this node's copy of the state yet")
        return await self._payloads.kept(row)

    def environment_digest(self, name: str) -> str:
        """Of the environment's settings now; empty when nobody knows it."""
        environment = self._state().environments.get(name)
        return environment.digest if environment is not None else ""

    def credentials_version(self) -> int:
        """Of the newest change of any credential that this copy knows."""
        return self._state().credentials_version


def or_elsewhere(here: ReadPackage, elsewhere: ReadPackage) -> ReadPackage:
    """Reads here, and asks the other voters for what is damaged on this disk.

    Without it whatever needs it would be delivered to this node again and again, and never begin.
    Raises what is wrong here when nobody else has it.
    """

    async def read(owner: str, slot: str) -> bytes:
        try:
            return await here(owner, slot)
        except DamagedData as error:
            _log.error("package_damaged", owner=owner, reason=error.message)
            try:
                return await elsewhere(owner, slot)
            except MoleculeError:
                raise error from None

    return read


class Meanwhile:
    """Asks the other voters for what this copy of the log does not have yet.

    Without it work that a newcomer is given stands still until it has read the whole log.
    """

    def __init__(self, elsewhere: ReadPackage) -> None:
        self._elsewhere = elsewhere
        self._not_before_s = float("-inf")

    async def read(self, owner: str, slot: str) -> bytes | None:
        """The bytes; None when nobody gives them at once."""
        loop = asyncio.get_running_loop()
        if loop.time() < self._not_before_s:
            return None
        try:
            async with asyncio.timeout(_MEANWHILE_S):
                return await self._elsewhere(owner, slot)
        except TimeoutError:
            self._not_before_s = loop.time() + _REST_S
            return None
        except MoleculeError:
            return None


class Packages:
    """Built once; keeps the newest packages in memory, because every execution needs one."""

    def __init__(
        self,
        *,
        read: ReadPackage,
        environment_digest: Callable[[str], str],
        limits: Limits,
        credentials_version: Callable[[], int] = lambda: 0,
        meanwhile: Meanwhile | None = None,
    ) -> None:
        self._read = read
        self._meanwhile = meanwhile
        self._credentials_version = credentials_version
        self._environment_digest = environment_digest
        self._cached_max = limits.packages_cached_max
        self._cached: dict[tuple[str, str], bytes] = {}

    @classmethod
    def of(
        cls, stored: StoredPackages, limits: Limits, elsewhere: ReadPackage | None = None
    ) -> "Packages":
        """Those of a voter. `elsewhere`: from the others."""
        return cls(
            read=or_elsewhere(stored.read, elsewhere) if elsewhere is not None else stored.read,
            environment_digest=stored.environment_digest,
            credentials_version=stored.credentials_version,
            limits=limits,
            meanwhile=Meanwhile(elsewhere) if elsewhere is not None else None,
        )

    async def needed_by(self, message: w.ToWorker) -> list[w.PutPackage]:
        """The version, settings and credentials that `message` refers to, if it does."""
        asked = _asked(message)
        if asked is None:
            return []
        if message.WhichOneof("kind") == "request":
            self._stamp(asked)
        place = asked.environment
        needed = []
        if asked.version:  # a delivery by a route is of no process
            package = await self._content(
                f"version/{asked.process}/{asked.version}", "package", asked.version
            )
            needed.append(w.PutPackage(version=asked.version, content=package))
        settings = await self._content(f"environment/{place}", _SETTINGS, asked.environment_digest)
        needed.append(w.PutPackage(version=f"environment:{place}", content=settings))
        if asked.credentials_version:
            owner, version = f"{_CREDENTIALS}{place}", str(asked.credentials_version)
            sealed = await self._content(owner, _SEALED, version)
            needed.append(w.PutPackage(version=owner, content=sealed))
        return needed

    def _stamp(self, asked: _Asked) -> None:
        """What is asked for here is done with what counts now; other nodes have said it before."""
        if not asked.environment_digest:
            asked.environment_digest = self._environment_digest(asked.environment)
        needs_secrets = not isinstance(asked, w.EvaluateDoor) or asked.HasField("came")
        if needs_secrets and not asked.credentials_version:
            asked.credentials_version = self._credentials_version()

    async def _content(self, owner: str, slot: str, digest: str) -> bytes:
        """The bytes, cached by what they are: the digest or the version that was asked for."""
        key = (owner, digest)
        if key in self._cached:
            return self._cached[key]
        try:
            content = await self._read(owner, slot)
        except NotFound:
            # Without a digest nobody has said what counts, and this copy does not know it either.
            found = await self._meanwhile.read(owner, slot) if self._meanwhile and digest else None
            if found is None:
                raise
            content = found
        if _is_behind(slot, digest, content):
            # Kept under this name, what a copy that is behind has would be used from now on.
            raise NotFound(f"{owner} is not here as the leader knows it")
        while len(self._cached) >= self._cached_max:
            self._cached.pop(next(iter(self._cached)))
        self._cached[key] = content
        return content


def _asked(message: w.ToWorker) -> _Asked | None:
    """The part of a message that names a version and an environment."""
    match message.WhichOneof("kind"):
        case "run":
            return message.run
        case "run_trigger":
            return message.run_trigger
        case "request":
            request = message.request
            match request.WhichOneof("kind"):
                case "door":
                    return request.door
                case "volatile":
                    return request.volatile
                case "dry_run":
                    return request.dry_run
                case "test_connection":
                    return request.test_connection
    return None


def _is_behind(slot: str, asked: str, content: bytes) -> bool:
    """True for what is not what the leader meant, or not as new."""
    if slot == _SEALED:
        return w.SealedCredentials.FromString(content).version < int(asked)
    return slot == _SETTINGS and asked not in ("", hashlib.sha256(content).hexdigest())
