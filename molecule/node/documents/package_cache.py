"""Load and cache the process packages, settings and credentials that a worker needs."""

import asyncio
import hashlib
from collections.abc import Awaitable, Callable
from typing import Final

import structlog

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.views import credential_views
from molecule.config import Limits
from molecule.migrations import process_packages
from molecule.model.design_tasks import LIVE_TASKS
from molecule.model.errors import DamagedData, MoleculeError, NotFound
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.node.documents.payload_store import PayloadStore
from molecule.storage.state_store import StateStore
from molecule.support.sized_cache import SizedCache
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

_log = structlog.get_logger()

_SETTINGS: Final = "settings"
_SEALED: Final = "sealed"

_CREDENTIALS: Final = "credentials:"

_REVISIONS_MAX: Final = 4
"""How many revisions of an environment's settings or credentials are kept for orders in transit."""

_CATCH_UP_TIMEOUT_S: Final = 0.5
"""The timeout for fetching a package from other voters while this replica is catching up. It is
short because later messages to the worker queue behind the fetch, and the log will deliver the
package anyway.
"""
_CATCH_UP_BACKOFF_S: Final = 5.0
"""How long a replica that is catching up stops asking other voters for packages after a timeout."""

_WorkRequest = (
    w.RunExecution | w.RunTrigger | w.RunVolatile | w.DryRun | w.EvaluateDoor | w.TestConnection
)

ReadPackage = Callable[[str, str], Awaitable[bytes]]
"""Reads a process package, or an environment's settings or credentials. The arguments are the owner
(a version or an environment) and the slot, which names the item to read.
"""

ReadCredentials = Callable[[p.PackageRequest], Awaitable[bytes]]
"""Reads from a voter the credentials that the work named in the request needs."""


class StoredPackages:
    """Reads packages from this voter's state store or from the replicated document store."""

    def __init__(
        self, *, state: Callable[[], ClusterState], store: StateStore, payloads: PayloadStore
    ) -> None:
        self._state = state
        self._store = store
        self._payloads = payloads

    async def read(self, owner: str, slot: str) -> bytes:
        """Return the package, settings or credentials that `owner` stores under the name `slot`.

        Raises `NotFound` if they have not been replicated to this node yet.
        """
        if slot == _SEALED:
            environment = owner.removeprefix(_CREDENTIALS)
            return credential_views.encrypted_for_workers(
                self._state(), environment
            ).SerializeToString()
        row = await self._store.payload(owner, slot)
        if row is None:
            raise NotFound(f"{owner} has not been replicated to this node yet")
        content = await self._payloads.read_row(row)
        process, _, id_ = owner.removeprefix("version/").partition("/")
        state = self._state()
        if (version := state.versions.get((ProcessName(process), VersionId(id_)))) is None:
            return content
        upgrades = {rules: one.at_ms for rules, one in state.upgrades.items()}
        return await migrated(
            process_packages.with_marks_of_age(content, version.put_at_ms, upgrades)
        )

    def environment_digest(self, name: str) -> str:
        """Return the digest of the environment's current settings, or '' if it is unknown."""
        environment = self._state().environments.get(name)
        return environment.digest if environment is not None else ""

    def credentials_version(self) -> int:
        """Return the version of the latest credential change that this replica has applied."""
        return self._state().credentials_version


async def migrated(package: bytes) -> bytes:
    """Return a stored package with its files in today's language."""
    if not process_packages.may_be_old(package):
        return package
    return await asyncio.to_thread(process_packages.migrate, package)


def with_remote_fallback(read_local: ReadPackage, read_remote: ReadPackage) -> ReadPackage:
    """Return a reader that falls back to the other voters if the local copy is damaged.

    Without the fallback, work that needs the package would be delivered to this node repeatedly and
    never start. The reader raises the local error if no other voter has the package.
    """

    async def read(owner: str, slot: str) -> bytes:
        try:
            return await read_local(owner, slot)
        except DamagedData as error:
            _log.error("package_damaged", owner=owner, reason=error.message)
            try:
                return await read_remote(owner, slot)
            except MoleculeError:
                raise error from None

    return read


class CatchUpReader:
    """Fetches packages from other voters while this replica is still catching up.

    Without it, work assigned to a joining node would stall until that node had applied the whole
    log.
    """

    def __init__(self, read_remote: ReadPackage) -> None:
        self._read_remote = read_remote
        self._not_before_s = float("-inf")

    async def read(self, owner: str, slot: str) -> bytes | None:
        """Fetch a package or settings from the other voters; return None if none is prompt."""
        loop = asyncio.get_running_loop()
        if loop.time() < self._not_before_s:
            return None
        try:
            async with asyncio.timeout(_CATCH_UP_TIMEOUT_S):
                return await self._read_remote(owner, slot)
        except TimeoutError:
            self._not_before_s = loop.time() + _CATCH_UP_BACKOFF_S
            return None
        except MoleculeError:
            return None


class PackageCache:
    """An in-memory cache of recently loaded packages, since every execution needs one."""

    def __init__(
        self,
        *,
        read: ReadPackage,
        environment_digest: Callable[[str], str],
        limits: Limits,
        credentials_version: Callable[[], int] = lambda: 0,
        catch_up: CatchUpReader | None = None,
        read_credentials: ReadCredentials | None = None,
    ) -> None:
        """Create the cache. A worker node passes `read_credentials`, since it may not read all."""
        self._read_credentials = read_credentials
        self._read = read
        self._catch_up = catch_up
        self._credentials_version = credentials_version
        self._environment_digest = environment_digest
        self._cached: SizedCache[tuple[str, str | bytes], w.PutPackage] = SizedCache(
            limits.packages_cached_bytes_max, count_max=limits.packages_cached_max
        )
        self._revisions: dict[str, dict[str, None]] = {}
        """The cached revisions of each environment's settings or credentials, in order of use."""

    @classmethod
    def for_voter(
        cls, stored: StoredPackages, limits: Limits, read_remote: ReadPackage | None = None
    ) -> PackageCache:
        """Create the cache of a voter. `read_remote` reads from the other voters."""
        return cls(
            read=with_remote_fallback(stored.read, read_remote)
            if read_remote is not None
            else stored.read,
            environment_digest=stored.environment_digest,
            credentials_version=stored.credentials_version,
            limits=limits,
            catch_up=CatchUpReader(read_remote) if read_remote is not None else None,
        )

    async def needed_by(self, message: w.ToWorker) -> list[w.PutPackage]:
        """Return the process package, settings and credentials that `message` refers to."""
        if message.HasField("request") and message.request.design.name in LIVE_TASKS:
            owner = f"{_CREDENTIALS}{message.request.design.deployed.environment}"
            return [await self._package(owner, owner, _SEALED, str(self._credentials_version()))]
        work = _work_request(message)
        if work is None:
            return []
        if message.WhichOneof("kind") == "request":
            self._pin_versions(work)
        environment = work.environment
        needed = []
        if work.version:  # A notification delivery belongs to no process.
            owner = f"version/{work.process}/{work.version}"
            needed.append(await self._package(work.version, owner, "package", work.version))
        needed.append(await self._settings(work))
        if work.credentials_version:
            needed.append(await self._credentials(f"{_CREDENTIALS}{environment}", work))
        return needed

    async def _settings(self, work: _WorkRequest) -> w.PutPackage:
        owner, digest = f"environment/{work.environment}", work.environment_digest
        last_used = next(reversed(self._revisions.get(owner, {})), digest)
        if isinstance(work, w.RunTrigger) and digest != last_used:
            # A trigger outlives changes that do not affect it, and its order is sent again when its
            # worker dies. That must not give other work the old settings.
            await self._load(owner, _SETTINGS, digest)
        return await self._package(f"environment:{work.environment}", owner, _SETTINGS, digest)

    async def _credentials(self, owner: str, work: _WorkRequest) -> w.PutPackage:
        version = str(work.credentials_version)
        if self._read_credentials is None:
            return await self._package(owner, owner, _SEALED, version)
        scope = p.CredentialScope(
            process=work.process, version=work.version, environment_digest=work.environment_digest
        )
        if isinstance(work, w.TestConnection):
            scope.connection, scope.route = work.connection, work.delivery.route
        key = (f"{owner}/{version}", scope.SerializeToString())
        if (cached := self._cached.get(key)) is not None:
            return cached
        content = await self._read_credentials(
            p.PackageRequest(owner=owner, slot=_SEALED, scope=scope)
        )
        _require_current(owner, _SEALED, version, content)
        return self._keep(key, owner, content)

    def _pin_versions(self, work: _WorkRequest) -> None:
        """Fill in the current settings and credentials versions, unless the sender has set them."""
        if not work.environment_digest:
            work.environment_digest = self._environment_digest(work.environment)
        needs_secrets = not isinstance(work, w.EvaluateDoor) or work.HasField("came")
        if needs_secrets and not work.credentials_version:
            work.credentials_version = self._credentials_version()

    async def _package(self, name: str, owner: str, slot: str, digest: str) -> w.PutPackage:
        """Return a package, settings or credentials from the cache, loading them if needed.

        `digest` is the requested content digest or credentials version, and is part of the cache
        key. `name` is the name under which a worker stores the result.
        """
        key = (owner, digest)
        package = self._cached.get(key)
        if package is None:
            package = self._keep(key, name, await self._load(owner, slot, digest))
        if slot in (_SETTINGS, _SEALED):
            self._record_revision(owner, digest)
        return package

    def _record_revision(self, owner: str, digest: str) -> None:
        revisions = self._revisions.setdefault(owner, {})
        revisions.pop(digest, None)
        revisions[digest] = None
        if len(revisions) > _REVISIONS_MAX:
            oldest = next(iter(revisions))
            del revisions[oldest]
            self._cached.discard((owner, oldest))

    async def _load(self, owner: str, slot: str, digest: str) -> bytes:
        try:
            content = await self._read(owner, slot)
        except NotFound:
            # Without a digest, a peer's copy could not be verified as the current one.
            fetched = await self._catch_up.read(owner, slot) if self._catch_up and digest else None
            if fetched is None:
                raise
            content = fetched
        _require_current(owner, slot, digest, content)
        return content

    def _keep(self, key: tuple[str, str | bytes], name: str, content: bytes) -> w.PutPackage:
        package = w.PutPackage(version=name, content=content)
        self._cached.put(key, package, len(content))
        return package


def _work_request(message: w.ToWorker) -> _WorkRequest | None:
    """Return the part of `message` that names a process version and an environment, if any."""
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
                case "speculate":
                    return request.speculate
                case "speculate_read":
                    return request.speculate_read
                case "shared":
                    return request.shared.order
                case "dry_run":
                    return request.dry_run
                case "test_connection" if request.test_connection.environment:
                    return request.test_connection
    return None


def _require_current(owner: str, slot: str, expected: str, content: bytes) -> None:
    """Raise `NotFound` for stale content, which would otherwise stay cached under this digest."""
    if _is_stale(slot, expected, content):
        raise NotFound(f"this node's copy of {owner} does not match the leader's")


def _is_stale(slot: str, expected: str, content: bytes) -> bool:
    """Return whether `content` is older than, or different from, the requested version."""
    if slot == _SEALED:
        return w.SealedCredentials.FromString(content).version < int(expected)
    return slot == _SETTINGS and expected not in ("", hashlib.sha256(content).hexdigest())
