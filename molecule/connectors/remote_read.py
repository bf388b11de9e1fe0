"""The `sftp.read` and `ftp.read` operations."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable

from molecule.component.contract import CallContext, Reply, Request
from molecule.component.registry import operation
from molecule.component.spec import Example, Spec
from molecule.connectors.file_move import gone
from molecule.connectors.file_read import (
    FIELDS,
    PART_BYTES,
    ReadFile,
    check_size,
    stored,
    stored_reply,
)
from molecule.connectors.remote_files import Login, RemoteFiles
from molecule.model.document import DocumentRef


def _spec(connector: str) -> Spec:
    return Spec(
        summary="Read a file on the server and output its records.",
        fields=FIELDS,
        effect=None,
        connection=True,
        reads_outside=True,
        errors=(
            "permanent: file not found, a link, access denied, or credentials rejected. "
            "data: invalid record, reported with its line. limit: larger than "
            "`file_bytes_max` (8 GB with `large`). transient.definite: server error, or "
            "a large file changed during the read."
        ),
        across_failover="The file is read again, and it may have changed.",
        example=Example(
            config=(
                f"{{type: {connector}.read, connection: inbox, path: 'orders/${{number}}.json'}}"
            ),
            given=({"number": 7},),
            gives=(("read orders/7.json", {"path": "orders/7.json"}),),
        ),
    )


@operation("sftp.read", _spec("sftp"))
@operation("ftp.read", _spec("ftp"))
class RemoteRead(ReadFile):
    """Reads a file on an FTP or SFTP server."""

    async def perform(self, client: RemoteFiles, request: Request, call: CallContext) -> Reply:
        """Return all records of the file; never return a partial result."""
        name = request.body["path"]
        chunks: list[bytes] = []
        async with client.at_work(call, name) as (login, fence):
            fence()
            found = await login.look(name)
            if found is None:
                raise gone(name)
            if self.is_large and call.keep is not None:
                return await _stored(login, name, call.keep)
            check_size(found.size, name, client.file_bytes_max)
            taken = 0
            async for chunk in login.session.read(await login.place(name)):
                taken += len(chunk)
                check_size(taken, name, client.file_bytes_max)
                chunks.append(chunk)
        return await asyncio.to_thread(self.reply, chunks, name, client)


async def _stored(
    login: Login, name: str, keep: Callable[[bytes], Awaitable[DocumentRef]]
) -> Reply:
    before = await login.look(name)
    found = await stored(_parts(login.session.read(await login.place(name))), name, keep)
    return stored_reply(found, name, is_same=before == await login.look(name))


async def _parts(chunks: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
    """Regroup `chunks` into parts of `PART_BYTES`, each to be stored as one document."""
    waiting = bytearray()
    async for chunk in chunks:
        waiting += chunk
        while len(waiting) >= PART_BYTES:
            yield bytes(waiting[:PART_BYTES])
            del waiting[:PART_BYTES]
    if waiting:
        yield bytes(waiting)
