"""The SFTP, FTP, SMB and object writes stream stored content to real servers."""

import hashlib
import os
from dataclasses import replace

import pytest

from molecule.component.contract import CallContext, Request
from molecule.config import Limits
from molecule.connector_base.file.write import temporary_name
from molecule.connectors.object import put
from molecule.definition.process.parser import parse_process
from molecule.model.document import DocumentRef, Stored
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.support.call_timeouts import RollingTimeouts
from tests.components.builders import REGISTRY
from tests.connectors import seaweedfs_server
from tests.connectors.file_servers import SERVERS
from tests.connectors.object.test_object import a_lake, content
from tests.connectors.remote.test_remote_files import opened

pytestmark = pytest.mark.server

PARTS = {hashlib.sha256(part).hexdigest(): part for part in map(os.urandom, [6_000_000] * 2 + [9])}
WHOLE = b"".join(PARTS.values())
STORED = Stored("large", [DocumentRef(digest, len(part)) for digest, part in PARTS.items()])


async def fetch(part):
    return PARTS[part.digest]


async def fetch_all_but_last(part):
    if part == STORED.parts[-1]:
        raise StepError("the part is unavailable", error_class=ErrorClass.TRANSIENT_DEFINITE)
    return await fetch(part)


async def write(client, kind, more="", **changes):
    step = f"{{id: w, type: {kind}, connection: c, path: large, format: bytes{more}}}"
    text = f"molecule: 2\nprocess: p\ntrigger: {{type: manual}}\nsteps: [{step}]"
    parsed = parse_process(text.encode(), "p.yaml", REGISTRY, Limits())
    operation = parsed.definition.steps[0].component
    # The deadline has passed, as it does during a long write.
    call = CallContext("key", 30, 0, lambda: None, fetch=fetch, rolling_timeouts=RollingTimeouts())
    request = Request("write large", {"path": "large", "content": STORED})
    return await operation.perform(client, request, replace(call, **changes))


@pytest.mark.parametrize("name", list(SERVERS))
async def test_a_file_is_written_whole_or_not_at_all(name):
    async with SERVERS[name]() as server:
        client = await opened(server)
        kind = f"{type(client).__name__.lower()}.write"
        with pytest.raises(StepError, match="unavailable"):
            await write(client, kind, fetch=fetch_all_but_last)
        assert "large" not in server.names()
        server.put(temporary_name("key", "large"), WHOLE + b"of an earlier attempt")
        assert (await write(client, kind)).detail == f"large: {len(WHOLE)} bytes"
        await client.close()
        assert server.names() == ["large"]
        assert (server.root / "large").read_bytes() == WHOLE


async def test_an_object_is_written_whole_or_not_at_all(monkeypatch):
    async with seaweedfs_server.running() as server:
        client = await a_lake(server)
        with pytest.raises(StepError, match="unavailable"):
            await write(client, "object.put", fetch=fetch_all_but_last)
        with monkeypatch.context() as patch:
            patch.setattr(put, "_CONDITIONAL_BYTES_MAX", 1_000)
            with pytest.raises(StepError, match="if_exists: replace"):
                await write(client, "object.put", ", if_exists: fail")
        for more in (", if_exists: fail", ""):
            await write(client, "object.put", more)
            assert await content(server, "large") == WHOLE
            await server.bucket().delete_async("large")
        await client.close()
