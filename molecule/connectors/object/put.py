"""The `object.put` operation, which writes an object atomically.

Unless `if_exists` is `replace`, the write is conditional and stores a hash of the effect key in the
object's metadata. A retry uses the hash to recognize the object that it already wrote.
"""

import hashlib
from contextlib import closing
from pathlib import PurePosixPath
from typing import TYPE_CHECKING, Final

from molecule.component.contract import CallContext, Reply, Request
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connector_base.file.outgoing import Outgoing
from molecule.connector_base.file.write import FIELDS, BaseWrite
from molecule.connectors.object.connector import ObjectClient
from molecule.connectors.object.upload_progress import UploadProgress
from molecule.formats.records import MEDIA_TYPES
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey

if TYPE_CHECKING:
    from obstore.store import ObjectStore

_TEXT_FILES: Final = {
    ".csv": "text/csv",
    ".htm": "text/html",
    ".html": "text/html",
    ".json": "application/json",
    ".svg": "image/svg+xml",
    ".tsv": "text/tab-separated-values",
    ".xhtml": "application/xhtml+xml",
    ".xml": "application/xml",
}
"""A string does not say what kind of text it is, so the object's name does."""
_MARKER_KEY: Final = "moleculekey"
"""The name of the metadata entry that holds the hash of the effect key. It has only letters,
because Azure is the most restrictive about such names.
"""
_PART_BYTES: Final = 8 * 1024 * 1024
_PARTS_MAX: Final = 9_000
"""S3 accepts 10,000 parts."""
_CONCURRENT_PARTS: Final = 4
_CONDITIONAL_BYTES_MAX: Final = 128 * 1024 * 1024


@operation(
    "object.put",
    Spec(
        title="Write an object",
        main_fields=("format", "content", "if_exists"),
        search_terms=("csv", "excel", "xlsx", "json", "xml", "parquet", "avro", "upload"),
        summary="Write an object for each document, or one for all after a `combine` step.",
        fields={
            **FIELDS,
            "if_exists": Field.choice(
                "What to do if the object already exists. `skip` keeps the existing "
                "object and passes the document on.",
                ("fail", "replace", "skip"),
                default="replace",
            ),
        },
        effect=None,
        connection=True,
        errors=(
            "permanent: access denied, bucket not found, or the object exists with "
            "`if_exists: fail`. data: a value that the format cannot represent, path "
            "outside the prefix, or two documents with the same path (`same_path`). "
            "transient.definite: connection failure, 429, 503. "
            "transient.unknown: timeout or reset after sending, other 5xx statuses."
        ),
        across_failover=(
            "The same bytes are written again. If `if_exists` is `fail` or `skip`, an "
            "object from an earlier attempt is recognized and counts as done."
        ),
        example=Example(
            config="{type: object.put, connection: lake, path: 'late/${flight}.json'}",
            given=({"flight": "UA15"},),
            gives=(
                (
                    "write late/UA15.json",
                    {"path": "late/UA15.json", "content": b'{"flight":"UA15"}'},
                ),
            ),
        ),
    ),
)
class ObjectPut(BaseWrite, standard=True):
    """Writes an object. Large objects that may be replaced use a multipart upload."""

    recognizes_own_writes = transfers = True

    def _media_type(self, name: str, format_of_value: str | None) -> str:
        by_name = _TEXT_FILES.get(PurePosixPath(name.lower()).suffix)
        if format_of_value == "text" and by_name:
            return by_name
        return MEDIA_TYPES.get(format_of_value or self._format, MEDIA_TYPES["json"])

    async def perform(self, client: ObjectClient, request: Request, call: CallContext) -> Reply:
        """Write the object, applying `if_exists`."""
        name, content = request.body["path"], Outgoing(request.body["content"], call)
        attributes = {"Content-Type": self._media_type(name, request.body.get("format"))}
        async with client.slot_for_call(name, call) as state:
            if self._if_exists != "replace":
                marker = _effect_marker(call.effect_key)
                # Check first, to avoid uploading an object that already exists.
                if (existing_marker := await _read_marker(client.store, name)) is not None:
                    return self._handle_existing(name, is_own=existing_marker == marker)
                whole = await _in_memory(name, content)
                state.before_send()
                with closing(UploadProgress(call, len(whole))):
                    is_created = await _try_create(
                        client.store, name, whole, {**attributes, _MARKER_KEY: marker}
                    )
                if not is_created:
                    existing_marker = await _read_marker(client.store, name)
                    if existing_marker is None:
                        raise _conflict_error(name)
                    return self._handle_existing(name, is_own=existing_marker == marker)
            else:
                state.before_send()
                await _replace(client.store, name, content, attributes, call)
        return Reply(({"written": True},), f"{name}: {content.size_bytes} bytes")

    def _handle_existing(self, name: str, *, is_own: bool) -> Reply:
        if is_own:
            return Reply(({"written": True},), f"{name}: already written")
        if self._if_exists == "skip":
            return Reply(({"written": False},), f"{name}: skipped, the object already exists")
        raise StepError(
            f"{name}: the object already exists",
            error_class=ErrorClass.PERMANENT,
            error_code="exists",
        )


async def _replace(
    store: "ObjectStore",
    name: str,
    content: Outgoing,
    attributes: dict[str, str],
    call: CallContext,
) -> None:
    part_bytes = max(_PART_BYTES, content.size_bytes // _PARTS_MAX)
    whole, held_bytes = content.content, content.size_bytes
    if not isinstance(whole, bytes):
        held_bytes = min(held_bytes, (_CONCURRENT_PARTS + 1) * part_bytes)
    with closing(UploadProgress(call, held_bytes)) as progress:
        await store.put_async(
            name,
            whole if isinstance(whole, bytes) else progress.watch(content.chunks()),
            attributes=attributes,
            chunk_size=part_bytes,
            max_concurrency=_CONCURRENT_PARTS,
        )


async def _in_memory(name: str, content: Outgoing) -> bytes:
    """Return the whole content, because a conditional write cannot be a multipart upload."""
    if not isinstance(content.content, bytes) and content.size_bytes > _CONDITIONAL_BYTES_MAX:
        raise StepError(
            f"{name}: the object has {content.size_bytes:,} bytes, but `if_exists: fail` and "
            f"`skip` support at most {_CONDITIONAL_BYTES_MAX:,}; set `if_exists: replace`, or "
            "write smaller files with `size` on `combine`",
            error_class=ErrorClass.LIMIT,
            error_code="too_large",
        )
    return b"".join([chunk async for chunk in content.chunks()])


async def _try_create(
    store: "ObjectStore", name: str, content: bytes, attributes: dict[str, str]
) -> bool:
    """Create the object; return False if it already exists."""
    from obstore.exceptions import AlreadyExistsError

    try:
        await store.put_async(name, content, attributes=attributes, mode="create")
    except AlreadyExistsError:
        return False
    return True


def _conflict_error(name: str) -> StepError:
    return StepError(
        f"{name}: a concurrent write or delete is in progress",
        error_class=ErrorClass.TRANSIENT_DEFINITE,
        error_code="conflict",
    )


def _effect_marker(key: EffectKey) -> str:
    return hashlib.sha256(key.encode()).hexdigest()


async def _read_marker(store: "ObjectStore", name: str) -> str | None:
    """Return the effect key hash in an object's metadata.

    The result is "" if the object has no such hash, and None if the object does not exist.
    """
    try:
        response = await store.get_async(name, options={"head": True})
    except FileNotFoundError:
        return None
    return str(response.attributes.get(_MARKER_KEY, ""))
