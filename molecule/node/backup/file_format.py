"""Write and read the backup file format.

A backup holds the state at one log index, every document that the state refers to, and the cluster
members. It is streamed in both directions while the cluster runs, with at most one document in
memory.

Invariant: the end record gives the expected counts, so missing data is always detected. It also
lists the documents that the cluster had already lost.

    M   the manifest, JSON
    S   a chunk of the state, in the format of a Raft snapshot transfer
    D   a document: its 32-byte digest, then its content
    E   the end record, JSON: the record counts and the documents already lost
"""

import asyncio
import hashlib
import json
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Iterator, Sequence
from dataclasses import asdict, dataclass, fields
from typing import IO, Any, Final

from molecule.model.errors import DamagedData
from molecule.model.naming.ids import Digest
from molecule.vault.backup_encryption import (
    HEAD_BYTES_MAX,
    SIZE_BYTES,
    FileDecryptor,
    FileEncryptor,
)
from molecule.vault.master_keys import MasterKey
from molecule.wire.v1 import snapshot_pb2

MANIFEST, STATE, DOCUMENT, END = b"M", b"S", b"D", b"E"
_DIGEST_BYTES: Final = 32
_RECORD_BYTES_MAX: Final = 1024 * 1024 * 1024


@dataclass(frozen=True, slots=True)
class Manifest:
    """The metadata at the start of a backup, for the restore and for the operator."""

    cluster: str
    node: str
    software: str
    generation: int
    index: int
    term: int
    made_at_ms: int
    """The creation time, by the clock of the node that wrote the backup."""
    members: tuple[tuple[str, str], ...]
    """The voters and learners with their data directory IDs. None of these directories may rejoin
    after a restore.
    """


async def encode_backup(
    manifest: Manifest,
    chunks: AsyncIterator[bytes],
    read_document: Callable[[Digest], Awaitable[bytes | None]],
    *,
    keep: Callable[[Sequence[Digest]], Awaitable[None]],
    master_key: MasterKey,
) -> AsyncGenerator[bytes]:
    """Yield the encrypted bytes of a backup.

    `keep` is called with the digests of the referenced documents as soon as they are known, to
    protect them from deletion. `read_document` returns None for a document that no voter has any
    more.
    """
    header = {
        "cluster": manifest.cluster,
        "made_at_ms": manifest.made_at_ms,
        "index": manifest.index,
        "generation": manifest.generation,
        "members": manifest.members,
    }
    sealer = FileEncryptor(header, master_key)
    yield sealer.head
    yield sealer.encrypt(MANIFEST + json.dumps(asdict(manifest)).encode())
    digests: list[Digest] = []
    lost: list[Digest] = []
    count = 0
    async for chunk in chunks:
        if chunk_digests := list(referenced_digests(chunk)):
            # Pin them now, because writing the rest of the state to a slow destination may take
            # hours.
            await keep(chunk_digests)
            digests += chunk_digests
        count += 1
        yield await asyncio.to_thread(sealer.encrypt, STATE + chunk)
    for digest in digests:
        if (body := await read_document(digest)) is None:
            lost.append(digest)
            continue
        yield await asyncio.to_thread(sealer.encrypt, DOCUMENT + bytes.fromhex(digest) + body)
    end = {"chunks": count, "documents": len(digests) - len(lost), "lost": lost}
    yield sealer.encrypt(END + json.dumps(end).encode(), is_last=True)


def referenced_digests(chunk: bytes) -> Iterator[Digest]:
    """Yield the digests of the documents whose rows are in this chunk of the state."""
    parsed = snapshot_pb2.SnapshotChunk.FromString(chunk)
    if parsed.WhichOneof("kind") == "rows" and parsed.rows.table == "snapshot":
        tables, keys = parsed.rows.columns[0].texts, parsed.rows.columns[1].blobs
        for table, key in zip(tables, keys, strict=True):
            if table == "documents":
                yield Digest(key.decode())


@dataclass(slots=True)
class OpenBackup:
    """A backup that is open for reading. Its records can be iterated once."""

    manifest: Manifest
    records: Iterator[tuple[bytes, bytes]]
    """The (kind, content) records of kind `STATE` or `DOCUMENT`. The counts are verified at the
    end.
    """
    lost: set[str]
    """The documents that the cluster had already lost. Filled once `records` is exhausted."""


def open_backup(file: IO[bytes], keys: Sequence[MasterKey]) -> OpenBackup:
    """Open a backup and read its manifest.

    Raises `DamagedData` or `CredentialUnavailable`, as does iterating over the records.
    """
    records = read_records(file, keys)
    kind, content = next(records)
    if kind != MANIFEST:
        raise DamagedData("the backup does not start with a manifest")
    lost: set[str] = set()
    return OpenBackup(
        Manifest(**parse_manifest_fields(Manifest, content)), _verify_counts(records, lost), lost
    )


def parse_manifest_fields(manifest: Any, content: bytes) -> dict[str, Any]:
    """Parse a JSON manifest into constructor arguments for the dataclass `manifest`.

    Fields added by newer releases are ignored.
    """
    values: dict[str, Any] = json.loads(content)
    values["members"] = tuple(
        (str(node), str(directory_id)) for node, directory_id in values["members"]
    )
    return {field.name: values[field.name] for field in fields(manifest)}


def read_records(file: IO[bytes], keys: Sequence[MasterKey]) -> Iterator[tuple[bytes, bytes]]:
    """Yield the kind and the decrypted content of each record.

    Raises `DamagedData` or `CredentialUnavailable`.
    """
    yield from _decrypt_records(file.readline(HEAD_BYTES_MAX), file, keys)


def read_manifest(head: bytes, file: IO[bytes], keys: Sequence[MasterKey]) -> dict[str, Any]:
    """Return the manifest of a backup or a log segment whose header line has been read."""
    return dict(json.loads(next(_decrypt_records(head, file, keys))[1]))


def _decrypt_records(
    head: bytes, file: IO[bytes], keys: Sequence[MasterKey]
) -> Iterator[tuple[bytes, bytes]]:
    opener = FileDecryptor.from_header(head, keys)
    is_last = False
    while not is_last:
        size = int.from_bytes(file.read(SIZE_BYTES), "big")
        if not 0 < size <= _RECORD_BYTES_MAX:
            raise DamagedData("the backup is truncated: use another backup")
        record, is_last = opener.decrypt(file.read(size))
        yield record[:1], record[1:]


def _verify_counts(
    records: Iterator[tuple[bytes, bytes]], lost: set[str]
) -> Iterator[tuple[bytes, bytes]]:
    count = {STATE: 0, DOCUMENT: 0}
    for kind, content in records:
        if kind in count:
            count[kind] += 1
            yield kind, content
        elif kind == END:
            end_record = json.loads(content)
            if (end_record["chunks"], end_record["documents"]) != (count[STATE], count[DOCUMENT]):
                raise DamagedData(
                    f"the backup is incomplete: it contains {count}, but its end record lists "
                    f"{end_record}"
                )
            lost.update(end_record.get("lost", ()))  # A file may lack this field.


def split_document(document: bytes) -> tuple[Digest, bytes]:
    """Return the digest and content of a `DOCUMENT` record, or raise `DamagedData`."""
    digest, body = Digest(document[:_DIGEST_BYTES].hex()), document[_DIGEST_BYTES:]
    if hashlib.sha256(body).hexdigest() != digest:
        raise DamagedData(f"the document {digest} was already damaged when it was backed up")
    return digest, body
