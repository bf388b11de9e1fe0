"""Loopback servers for network probes to connect to."""

import asyncio
import contextlib
import socket
import ssl
from datetime import UTC, datetime, timedelta

from molecule.rpc.pki import certificates


class PrivateCa:
    """A CA whose file is `path`."""

    def __init__(self, folder):
        self._folder = folder
        self._pair = certificates.create_authority("probes")
        self.path = folder / "target-ca.pem"
        certificates.write(self._pair, self.path, folder / "target-ca.key")

    def issue(self, name, *, days):
        """Return the path of a PEM file with a certificate and its key that expires in `days`."""
        pair = certificates.issue_node(
            self._pair,
            cluster="probes",
            node=name,
            addresses=["127.0.0.1", "erp.test"],
            now=datetime.now(UTC) - timedelta(days=30),
            days=30 + days,
        )
        path, key = self._folder / f"{name}.pem", self._folder / f"{name}.key"
        certificates.write(pair, path, key)
        path.write_text(path.read_text() + key.read_text())
        return path

    def server_context(self, *, days=90, requires_client=False):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.issue("server", days=days))
        if requires_client:
            # Under TLS 1.3, a client finishes its handshake before the server can reject it.
            context.maximum_version = ssl.TLSVersion.TLSv1_2
            context.verify_mode = ssl.CERT_REQUIRED
            context.load_verify_locations(self.path)
        return context


@contextlib.asynccontextmanager
async def serving(handle=None, *, tls=None):
    """Yield the port of a server that runs `handle` and then waits for the client to leave."""

    async def serve(reader, writer):
        with contextlib.closing(writer), contextlib.suppress(OSError, EOFError):
            if handle is not None:
                await handle(reader, writer)
            await reader.read()

    server = await asyncio.start_server(serve, "127.0.0.1", 0, ssl=tls)
    with contextlib.closing(server):
        yield server.sockets[0].getsockname()[1]


@contextlib.contextmanager
def closed_port():
    """Yield a port that refuses connections, and that no other server can take."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield reserved.getsockname()[1]
