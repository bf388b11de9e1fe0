"""A proxy that records the decrypted traffic of a link, using the test clusters' own keys."""

import asyncio
import base64
import contextlib
import json
import sqlite3
from typing import Self

from molecule.cli.local.serve import load_config
from molecule.hybrid.link import key_store, tls
from molecule.hybrid.link.records import ONLY, UPLINK_DETAILS
from molecule.rpc.pki.certificates import KeyPair
from molecule.vault.vault import Vault
from molecule.wire.v1 import commands_pb2, state_pb2
from tests.cluster.hybrid.harness import Hybrid, Member
from tests.cluster.hybrid.proxy import LinkProxy
from tests.cluster.polling import wait_for

_RECORD = "SELECT value FROM snapshot WHERE table_name = 'access' AND CAST(key AS TEXT) = ?"


class LinkTap(LinkProxy):
    """Ends TLS on both sides of one site's link."""

    @classmethod
    async def install(cls, hybrid: Hybrid, name: str) -> Self:
        """Replace the proxy of an enrolled site, and wait for the new link."""
        site, tap = hybrid.sites[name], cls()
        details = await _record(site, f"{UPLINK_DETAILS.name}/{ONLY}")
        ca_key = await _secret(hybrid.hub, key_store.AUTHORITY_KEY)
        site_key = await _secret(site, key_store.SITE_TLS_KEY)
        tap._as_hub = tls.server_context(KeyPair(details["ca"].encode(), ca_key.encode()))
        tap._as_site = tls.client_context(details["ca"], details["certificate"], site_key)
        tap._streams = []
        await tap.start()
        await site.proxy.stop()
        site.proxy = tap
        await hybrid.reconnect(name)
        return tap

    def traffic(self) -> bytes:
        """Return the recorded traffic in both directions."""
        return b"\n".join(self._streams)

    def clear(self) -> None:
        """Discard the recorded traffic."""
        for stream in self._streams:
            stream.clear()

    async def _tunnel(self, reader, writer) -> None:
        target = (await reader.readuntil(b"\r\n\r\n")).split()[1]
        if self._is_cut:
            return
        from_hub, to_hub = await asyncio.open_connection(
            "127.0.0.1",
            int(target.rpartition(b":")[2]),
            ssl=self._as_site,
            server_hostname=tls.HUB_HOST,
        )
        try:
            writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
            await writer.start_tls(self._as_hub)
            await asyncio.gather(self._copy(reader, to_hub), self._copy(from_hub, writer))
        finally:
            to_hub.transport.abort()
            writer.transport.abort()

    async def _copy(self, source, sink) -> None:
        self._streams.append(stream := bytearray())
        with contextlib.suppress(OSError):
            while (chunk := await source.read(256 * 1024)) and not sink.is_closing():
                stream += chunk
                sink.write(chunk)
        sink.transport.abort()


async def _record(member: Member, key: str) -> dict:
    """Read a replicated record from the disk of a cluster's first node."""

    async def look() -> dict | None:
        (path,) = member.place("n1").data.glob("generations/*/state.db")
        with contextlib.closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as database:
            row = database.execute(_RECORD, (key,)).fetchone()
        return row and json.loads(state_pb2.AccessRow.FromString(row[0]).value)

    return await wait_for(look, f"the record {key}", 60, lambda: None)


async def _secret(member: Member, name: str) -> str:
    record = await _record(member, f"{key_store.SECRETS.name}/{name}")
    encrypted = commands_pb2.SealedValue.FromString(base64.b64decode(record["envelope"]))
    vault = Vault.of_node(load_config(member.place("n1").config, {}))
    return vault.unseal(encrypted, environment="(link)", name=name, version=1)
