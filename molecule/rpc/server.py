"""Run a node's gRPC servers: mutual TLS for peers, and a Unix socket for local processes.

Both can host any generated service.

Invariant: the TCP port never accepts plaintext, and the socket is in a directory that only this
user can access.
"""

import asyncio
import contextlib
import errno
import hmac
import os
import socket
import stat
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, Final

import grpc

from molecule.config import Limits
from molecule.model.errors import InvalidConfig, Unauthenticated
from molecule.rpc import grpc_options, tls
from molecule.rpc.identity import Identity
from molecule.rpc.interceptor import AuthAndErrorInterceptor, Authenticate, OnBroken, stop_process
from molecule.rpc.local_channel import NAME_KEY, ROLE_KEY, SECRET_KEY
from molecule.rpc.tls import Admit, LiveCredentials

_SOCKET_PATH_BYTES_MAX: Final = 107
_WILDCARD_TO_LOOPBACK: Final = {"0.0.0.0": "127.0.0.1", "::": "::1", "": "127.0.0.1"}  # noqa: S104

AddServicer = Callable[[Any, Any], None]
"""A generated `add_<Service>Servicer_to_server` function."""


class _Server:
    """The base of both servers, which handles service registration and shutdown."""

    def __init__(self, limits: Limits, on_broken: OnBroken | None) -> None:
        self._limits = limits
        self._on_broken = on_broken or stop_process
        self._services: list[tuple[AddServicer, object]] = []
        self._server: Any = None

    def register(self, add: AddServicer, servicer: object) -> None:
        """Register a servicer with its generated `add` function. Call this before `start`."""
        self._services.append((add, servicer))

    async def stop(self, grace_s: float = 0.0) -> None:
        """Reject new calls, and cancel those still running after `grace_s`."""
        if self._server is not None:
            server, self._server = self._server, None
            await server.stop(grace_s)

    def _build(self, authenticate: Authenticate) -> Any:
        server = grpc.aio.server(
            interceptors=[AuthAndErrorInterceptor(authenticate, self._on_broken)],
            options=grpc_options.server_options(self._limits),
            maximum_concurrent_rpcs=self._limits.rpc_calls_max,
        )
        for add, servicer in self._services:
            add(servicer, server)
        return server


class PeerServer(_Server):
    """The server on the internal TCP port.

    It accepts only nodes with this cluster's certificates.
    """

    def __init__(
        self,
        address: str,
        credentials: LiveCredentials,
        *,
        limits: Limits,
        admit: Admit = tls.admit_all,
        setting: str = "rpc",
        on_broken: OnBroken | None = None,
    ) -> None:
        super().__init__(limits, on_broken)
        self._address = address
        self._credentials = credentials
        self._admit = admit
        self._setting = setting
        self.port = 0

    async def start(self) -> None:
        """Start listening and verify the port's TLS versions. Raises `InvalidConfig` on failure."""
        cluster = self._credentials.current.identity.cluster
        seen = self._credentials.seen
        server = self._build(
            partial(tls.authenticate_peer, cluster=cluster, admit=self._admit, seen=seen)
        )
        try:
            self.port = server.add_secure_port(self._address, self._credentials.for_server())
        except RuntimeError as error:
            raise await asyncio.to_thread(self._bind_error) from error
        await server.start()
        self._server = server
        host = split_address(self._address)[0]
        await tls.probe(_WILDCARD_TO_LOOPBACK.get(host, host), self.port)

    def _bind_error(self) -> InvalidConfig:
        # gRPC does not say why binding failed, so bind a plain socket to get the error.
        host, port = split_address(self._address)
        why, code = "the address cannot be used", None
        try:
            family, kind, _, _, socket_address = socket.getaddrinfo(
                host, port, type=socket.SOCK_STREAM
            )[0]
            with socket.socket(family, kind) as plain:
                plain.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                plain.bind(socket_address)
        except socket.gaierror as error:
            code = error.errno
            why = f"{host!r} does not resolve to an address of this machine ({error.strerror})"
        except OSError as error:
            code = error.errno
            why = (
                f"port {port} is in use by another process"
                if error.errno == errno.EADDRINUSE
                else f"{error.strerror}"
            )
        return InvalidConfig(
            f"cannot listen on {self._address}: {why}; change the setting "
            f"`{self._setting}` or stop the process that is using the address",
            setting=self._setting,
            address=self._address,
            errno=code,
        )


class LocalServer(_Server):
    """The Unix socket server for this node's gateway, workers and supervisor.

    Access is restricted twice. The directory admits only this user's processes, and the secret,
    which is new at each start, admits only processes that the supervisor started. gRPC does not
    expose the socket's peer credentials.

    A caller declares its own role and name. They are used for routing and logging and grant no
    permissions.
    """

    def __init__(
        self, path: Path, *, secret: str, limits: Limits, on_broken: OnBroken | None = None
    ) -> None:
        super().__init__(grpc_options.local_socket_limits(limits), on_broken)
        self._path = path
        self._secret = secret.encode()

    async def start(self) -> None:
        """Start listening.

        Raises `InvalidConfig` if the path is too long, in use, or in a directory that is not
        private.
        """
        await asyncio.to_thread(_prepare_socket_path, self._path)
        server = self._build(self._authenticate)
        try:
            server.add_insecure_port(f"unix:{self._path}")
        except RuntimeError as error:
            raise InvalidConfig(f"cannot listen on {self._path}: {error}") from error
        await server.start()
        self._server = server

    async def stop(self, grace_s: float = 0.0) -> None:
        """Stop the server and remove the socket file."""
        was_running = self._server is not None
        await super().stop(grace_s)
        if was_running:
            with contextlib.suppress(OSError):
                await asyncio.to_thread(self._path.unlink, missing_ok=True)

    def _authenticate(self, context: Any) -> Identity:
        metadata = {
            key: value for key, value in context.invocation_metadata() if isinstance(value, str)
        }
        if not hmac.compare_digest(metadata.get(SECRET_KEY, "").encode(), self._secret):
            raise Unauthenticated("the secret for this node's local socket is missing or wrong")
        return Identity("", metadata.get(ROLE_KEY, ""), metadata.get(NAME_KEY, ""))


def _make_private(folder: Path) -> None:
    """Create `folder` and check that only this user can access it. Raises `InvalidConfig`."""
    try:
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        status = folder.lstat()
    except OSError as error:
        raise InvalidConfig(
            f"cannot use {folder} for the local sockets: {error.strerror}"
        ) from error
    # Another user may have created it first, for example in /tmp, to impersonate the node.
    if not stat.S_ISDIR(status.st_mode) or status.st_uid != os.geteuid():
        raise InvalidConfig(
            f"{folder} holds the local sockets, so it must be a directory owned by this user"
        )
    if stat.S_IMODE(status.st_mode) & 0o077:
        raise InvalidConfig(f"{folder} must not be accessible to other users: set its mode to 0700")


def split_address(address: str) -> tuple[str, int]:
    """Split `host:port` or `[host]:port`. Raises `InvalidConfig` for any other form."""
    host, colon, port = address.rpartition(":")
    if not colon or not port.isdecimal() or int(port) > 65535:
        raise InvalidConfig(f"{address!r} is not in the form host:port", address=address)
    return host.strip("[]"), int(port)


def _prepare_socket_path(path: Path) -> None:
    if len(os.fsencode(path)) > _SOCKET_PATH_BYTES_MAX:
        raise InvalidConfig(
            f"{path} exceeds the {_SOCKET_PATH_BYTES_MAX}-byte limit for Unix socket "
            "paths; use a directory with a shorter path",
            path=str(path),
        )
    _make_private(path.parent)
    if not path.exists():
        return
    with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as plain:
        plain.connect(os.fspath(path))
        raise InvalidConfig(f"{path} is in use by another process", path=str(path))
    path.unlink(missing_ok=True)
