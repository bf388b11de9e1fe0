"""A node's gateway process: serves HTTPS and calls the node process over a Unix socket.

The supervisor starts it, passes its settings in environment variables, and outlives it. The gateway
is stateless, so it can be killed at any time. It imports no Raft, storage or gRPC code.
"""

from molecule.support.shared_cluster_time import CLUSTER_TIME
from molecule.telemetry import startup_tuning

# isort: split
import asyncio
import errno
import os
import signal
import socket
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import structlog
import uvloop

from molecule.api import preloaded_application
from molecule.api import server as api_server
from molecule.api.certificate_reloader import CertificateReloader
from molecule.config import NodeConfig
from molecule.model.errors import (
    InvalidConfig,
)
from molecule.model.runtime import resource_shortages
from molecule.rpc.local import frames
from molecule.rpc.local.call_client import CallClient
from molecule.rpc.local.gateway_client import SocketNodeClient
from molecule.support import heap_upkeep, kernel_calls
from molecule.telemetry import logs, otlp
from molecule.worker.node_client import kernel_lease

log = structlog.get_logger()

EXIT_CONFIG: Final = 78
"""Exit code for a configuration error. It signals to the supervisor that a restart cannot help."""

_GC_THRESHOLD: Final = 20_000
"""Garbage collection threshold in new objects. One request creates a few hundred."""

_SPAN_FLUSH_S: Final = 1.0
"""How long a stopping gateway waits for its last trace spans to be exported."""

_BIND_PAUSE_MS: Final = 100


@dataclass(frozen=True, slots=True)
class GatewaySettings:
    """The gateway's startup settings, which the supervisor passes in environment variables."""

    config: NodeConfig
    socket_path: Path
    secret: str
    supervisor: int

    @classmethod
    def from_environ(cls, environ: Mapping[str, str]) -> GatewaySettings:
        """Read the settings. Raises `InvalidConfig` if no supervisor started this process."""
        try:
            return cls(
                config=NodeConfig.from_supervisor(environ["MOLECULE_NODE_CONFIG"]),
                socket_path=Path(environ["MOLECULE_LOCAL_SOCKET"]),
                secret=environ["MOLECULE_LOCAL_SECRET"],
                supervisor=int(environ["MOLECULE_SUPERVISOR_PID"]),
            )
        except KeyError as missing:
            message = f"{missing.args[0]} is not set: start a node with `molecule serve`"
            raise InvalidConfig(message) from None


async def run(settings: GatewaySettings) -> None:
    """Serve requests until SIGTERM or SIGINT. Raises `InvalidConfig` if it cannot start."""
    config = settings.config
    files = config.http_tls or config.tls
    context = api_server.tls_context(
        files,
        setting="http_tls",
        client_ca=config.client_ca,
        allows_tls_1_2=config.http_allow_tls_1_2,
    )
    certificate = CertificateReloader(files, context)
    listening = await _bind(config)
    calls = CallClient(
        lambda: frames.connect(
            settings.socket_path,
            secret=settings.secret,
            service=frames.GATEWAY_SERVICE,
            limits=config.limits,
        )
    )
    CLUSTER_TIME.open(settings.socket_path)
    loop = asyncio.get_running_loop()
    spans = otlp.start_recorder(config, os.environ, role="gateway")
    application = preloaded_application.application_for(config, spans)
    application.node_client, application.certificate = SocketNodeClient(calls), certificate
    server = api_server.create_server(
        application.app, context, limits=config.limits, trusted_proxies=config.trusted_proxies
    )

    def end_waits() -> None:
        application.expire_deadlines()
        calls.close()

    server.end_waits = end_waits
    loop.add_signal_handler(signal.SIGUSR1, server.drain)
    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, server.stop)
    try:
        log.info("gateway_started", http=config.http)
        async with asyncio.TaskGroup() as group:
            reloading = group.create_task(certificate.run())
            await server.serve(sockets=[listening])
            reloading.cancel()
    finally:
        calls.close()
        if spans is not None:
            await asyncio.to_thread(spans.close, within_s=_SPAN_FLUSH_S)


def main() -> int:
    """Run the gateway. Return 0 on a stop, 78 on a configuration error, 1 on a transient one."""
    logs.configure(node="", role="gateway", level="info")
    try:
        settings = GatewaySettings.from_environ(os.environ)
        # Die immediately with the supervisor, because the node's next gateway needs the port.
        kernel_lease.die_with_parent(settings.supervisor)
        config = settings.config
        kernel_calls.use_batch_scheduling(config.limits.cpu_slice_ms)
        logs.configure(
            node=config.id, role="gateway", level=config.log_level, form=config.log_format
        )
        startup_tuning.freeze_heap(objects=_GC_THRESHOLD)
        uvloop.run(heap_upkeep.during(run(settings)))
    except InvalidConfig as error:
        # Log the reason without a traceback, which would bury it.
        log.error("gateway_not_started", reason=error.message, **error.facts)  # noqa: TRY400
        return 1 if resource_shortages.is_transient(error) else EXIT_CONFIG
    return 0


async def _bind(config: NodeConfig) -> socket.socket:
    """Bind the listening socket, retrying briefly while a previous gateway holds the port."""
    for _ in range(config.limits.http_bind_ms_max // _BIND_PAUSE_MS):
        try:
            return api_server.bind(config.http_listen or config.http, setting="http")
        except InvalidConfig as error:
            if error.facts.get("errno") != errno.EADDRINUSE:
                raise
        # There is no event for a port becoming free.
        await asyncio.sleep(_BIND_PAUSE_MS / 1000)
    return api_server.bind(config.http_listen or config.http, setting="http")


if __name__ == "__main__":
    sys.exit(main())
