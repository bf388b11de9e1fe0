"""The `object` connector: objects under a prefix in S3, Google Cloud Storage or Azure.

Each worker has one `obstore` client per connection. Object names work like the paths of the `file`
connector, but folders exist only as `/`-separated parts of names.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final

from molecule.component.config import Config
from molecule.component.contract import CallContext
from molecule.component.registry import connector
from molecule.component.spec import ConnectorSpec, Example, Field
from molecule.connector_base.file.connector import SIZE_LIMIT_FIELDS, FileInfo
from molecule.connector_base.object.bucket import (
    BUCKET_ADDRESSES,
    BUCKET_FIELDS,
    BUCKET_NETWORK,
    Bucket,
)
from molecule.connector_base.object.errors import as_step_error, is_unsupported_request
from molecule.connector_base.support.target_errors import missing_library, no_answer, not_open
from molecule.connectors.object import azure_delete
from molecule.model.naming.ids import EffectKey
from molecule.support.call_timeouts import transfer_limit

if TYPE_CHECKING:
    from obstore import ObjectMeta
    from obstore.store import ObjectStore

_POOL_MAX: Final = 1_000
_COPY_BYTES_DEFAULT: Final = 1024 * 1024 * 1024
_COPY_BYTES_MAX: Final = 5 * 1024 * 1024 * 1024
"""The largest object that S3 copies in a single request, which a move requires."""
_TEST_TIMEOUT_S: Final = 10
_NS_PER_S: Final = 1_000_000_000


@dataclass(slots=True)
class CallState:
    """Tracks one `perform` call: its fencing check and whether its request may have been sent."""

    call: CallContext
    has_slot: bool = False
    """Whether the call obtained a slot in the pool."""
    sent: bool = False

    def before_send(self) -> None:
        """Run the fencing check. Call this immediately before the operation's main request."""
        self.call.before_send()
        self.sent = True


@connector(
    "object",
    ConnectorSpec(
        title="Object storage",
        category="files",
        icon="cloud",
        search_terms=("s3", "aws", "azure blob", "gcs", "minio", "bucket"),
        summary="A bucket in S3 or a compatible store, Google Cloud Storage or Azure.",
        fields={
            **BUCKET_FIELDS,
            "pool": Field.integer(
                "Maximum concurrent calls per worker.", default=20, minimum=1, maximum=_POOL_MAX
            ),
            **SIZE_LIMIT_FIELDS,
            "copy_bytes_max": Field.integer(
                "Maximum size in bytes of an object that `object.watch` accepts. The "
                "trigger first copies each object to the node's disk.",
                default=_COPY_BYTES_DEFAULT,
                minimum=1,
                maximum=_COPY_BYTES_MAX,
            ),
        },
        libraries=("obstore",),
        addresses=BUCKET_ADDRESSES,
        is_shared=True,
        network=BUCKET_NETWORK,
        maturity="independent",
        untested=("Amazon S3", "Google Cloud Storage", "Azure Blob Storage"),
        example=Example(config="{url: s3://lake/sales, region: eu-central-1}"),
        extra="object",
    ),
)
class ObjectClient:
    """The client of an `object` connection."""

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        self._bucket = Bucket(settings, credential)
        self.address = self._bucket.address
        self.check_name = self._bucket.check_name
        self.file_bytes_max = settings.integer("file_bytes_max")
        self.record_bytes_max = settings.integer("record_bytes_max")
        self.copy_bytes_max = settings.integer("copy_bytes_max")
        self.pool_size = settings.integer("pool")
        self._slots = asyncio.Semaphore(self.pool_size)
        self._store: ObjectStore | None = None

    async def open(self) -> None:
        """Create the client without sending any request."""
        try:
            self._store = await self._bucket.open()
        except ImportError:
            raise missing_library("object", "obstore") from None

    async def close(self) -> None:
        """Release the client, which closes its connections."""
        self._store = None

    async def test(self) -> str:
        """Check access by listing the first page of objects under the prefix."""
        now = asyncio.get_running_loop().time()
        call = CallContext(EffectKey("test"), _TEST_TIMEOUT_S, now + _TEST_TIMEOUT_S, lambda: None)
        contents = "no objects"
        async with self.slot_for_call("", call):
            async for _ in self.store.list(chunk_size=1):
                contents = "objects"
                break
        return f"{self.address.bucket} responded; there are {contents} under {self.address.prefix}/"

    @asynccontextmanager
    async def slot_for_call(self, name: str, call: CallContext) -> AsyncIterator[CallState]:
        """Acquire a pool slot for one call, applying its timeout and deadline.

        Store errors raised in the block become `StepError`s.
        """
        self.check_name(name)
        state, label = CallState(call), name or self.address.bucket
        try:
            async with (
                transfer_limit(call),
                self._slots,
            ):
                state.has_slot = True
                yield state
        except Exception as error:
            if isinstance(error, TimeoutError) and not state.has_slot:
                message = f"{label}: timed out waiting for a free slot in the pool"
                raise no_answer(message, "pool_exhausted", sent=None) from None
            step_error = as_step_error(error, label, sent=state.sent)
            if step_error is None:
                raise
            raise step_error from None

    async def delete_version(
        self, name: str, version: "ObjectInfo", before_send: Callable[[], None] = lambda: None
    ) -> bool:
        """Delete an object; return False if it is no longer at `version`.

        The library has no conditional delete, but a client can add a header to its requests. A
        store may ignore or refuse the header, so a version check directly precedes each attempt.
        """
        from obstore.exceptions import BaseError, PreconditionError

        store = self.store
        if delete := await self._conditional_delete(name, version):
            if await stat_object(store, name) != version:
                return False
            before_send()
            try:
                await delete()
            except PreconditionError:
                return False
            except FileNotFoundError:
                return True
            except BaseError as error:
                if not is_unsupported_request(error):
                    raise
            else:
                return True
        if await stat_object(store, name) != version:
            return False
        before_send()
        await store.delete_async(name)
        return True

    async def _conditional_delete(
        self, name: str, version: "ObjectInfo"
    ) -> Callable[[], Awaitable[None]] | None:
        """Prepare the request that deletes only `version`, or return None if there is none."""
        if self.address.kind == "gs":
            marker, headers = version.generation, {"x-goog-if-generation-match": version.generation}
        else:
            marker, headers = version.tag, {"If-Match": f'"{version.tag}"'}
        if not marker:
            return None
        if self.address.kind == "az":
            return await azure_delete.prepare(self._bucket, self.store, name, headers["If-Match"])
        client = await asyncio.to_thread(self._bucket.create_store, headers)
        return partial(client.delete_async, name)

    @property
    def store(self) -> "ObjectStore":
        """The underlying `obstore` client. Raises `StepError` if the connection is not open."""
        if self._store is None:
            raise not_open()
        return self._store


@dataclass(frozen=True, slots=True)
class ObjectInfo(FileInfo):
    """The metadata of one object."""

    tag: str = ""
    """The object's ETag, which is usually the same for equal content."""
    generation: str = ""

    @property
    def stamp(self) -> str:
        """A version marker that distinguishes objects of the same name."""
        return f"{self.size}-{self.modified_ns // _NS_PER_S}-{self.tag}"


def to_object_info(meta: "ObjectMeta") -> ObjectInfo:
    """Convert `obstore` metadata, truncating the modification time to whole seconds.

    A listing may report the time more precisely than a request for the object does.
    """
    seconds = int(meta["last_modified"].timestamp())
    name = meta["path"].rpartition("/")[2]
    tag = (meta["e_tag"] or "").strip('"')
    return ObjectInfo(
        name, meta["size"], seconds * _NS_PER_S, tag=tag, generation=meta.get("version") or ""
    )


def objects_in_folder(folder: str, listed: Iterable["ObjectMeta"]) -> list[ObjectInfo]:
    """Return the listed objects that are directly in `folder`.

    The empty placeholder object that web consoles create for the folder itself is omitted.
    """
    parts = ((meta, meta["path"].rpartition("/")) for meta in listed)
    return [to_object_info(meta) for meta, (parent, _, name) in parts if name and parent == folder]


async def stat_object(store: "ObjectStore", name: str) -> ObjectInfo | None:
    """Return the metadata of an object, or None if it does not exist."""
    try:
        return to_object_info(await store.head_async(name))
    except FileNotFoundError:
        return None
