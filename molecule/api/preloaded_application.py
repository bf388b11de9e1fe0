"""Build the gateway's application in the fork server, before the gateway process exists.

Building the routes updates reference counts throughout the imported modules. In a forked process,
that would copy over 20 MB of pages that it otherwise shares with the fork server.

Invariant: a gateway uses the prebuilt application only if it was built with the gateway's settings.
"""

import asyncio
from collections.abc import Coroutine, Mapping
from dataclasses import replace
from typing import Any, Final

from molecule.api.application import build, real_retry_timing
from molecule.api.certificate_reloader import CertificateReloader
from molecule.api.http.node_client import NodeClient
from molecule.config import Limits, NodeConfig
from molecule.model.settings.oidc_settings import OidcSettings
from molecule.telemetry.span_recorder import SpanRecorder
from molecule.wire.v1 import door_pb2 as d

_EXPIRE_ALL_S: Final = 1e9
"""Added to the retry clock when the gateway stops, so that every waiting request times out."""


class GatewayApplication:
    """The application, and the parts that each gateway process supplies before it serves."""

    node_client: NodeClient
    certificate: CertificateReloader

    def __init__(
        self,
        limits: Limits,
        *,
        metrics_require_token: bool,
        oidc: OidcSettings | None = None,
        spans: SpanRecorder | None = None,
    ) -> None:
        self.settings = (limits, metrics_require_token, oidc, spans)
        self._clock_offset_s = 0.0
        self.app = build(
            self,
            limits,
            retry_timing=replace(real_retry_timing(limits), now_s=self._now_s),
            expired=lambda: self.certificate.expiry_message(),  # noqa: PLW0108  # set later
            take_certificate=lambda: self.certificate.reload(),  # noqa: PLW0108
            spans=spans,
            metrics_require_token=metrics_require_token,
            oidc_settings=oidc,
        )

    def expire_deadlines(self) -> None:
        """End all retries, so that waiting callers get the last known state and their key."""
        self._clock_offset_s = _EXPIRE_ALL_S

    def _now_s(self) -> float:
        return asyncio.get_running_loop().time() + self._clock_offset_s

    def submit(
        self, request: d.SubmitRequest, *, timeout_s: float
    ) -> Coroutine[Any, Any, d.SubmitReply]:
        """Send a submission request to the node process."""
        return self.node_client.submit(request, timeout_s=timeout_s)

    async def wait_for(self, request: d.AwaitRequest, *, timeout_s: float) -> d.AwaitReply:
        """Send a request that waits for an execution's result."""
        return await self.node_client.wait_for(request, timeout_s=timeout_s)

    async def read(self, request: d.ReadRequest, *, timeout_s: float) -> d.ReadReply:
        """Send a read request to the node process."""
        return await self.node_client.read(request, timeout_s=timeout_s)

    async def act(self, request: d.ActRequest, *, timeout_s: float) -> d.ReadReply:
        """Send an action request to the node process."""
        return await self.node_client.act(request, timeout_s=timeout_s)


_prebuilt: Final[list[GatewayApplication]] = []


def prebuild(environ: Mapping[str, str]) -> None:
    """Build the application for the node in `environ`, or with the defaults if there is none."""
    limits, metrics_require_token, oidc = Limits(), False, None
    if settings := environ.get("MOLECULE_NODE_CONFIG"):
        config = NodeConfig.from_supervisor(settings)
        limits, metrics_require_token = config.limits, config.metrics_require_token
        oidc = config.oidc
    application = GatewayApplication(limits, metrics_require_token=metrics_require_token, oidc=oidc)
    # FastAPI would otherwise resolve the included routers during the first requests.
    for route in application.app.routes:
        route.matches({"type": "http", "method": "GET", "path": "/", "headers": []})
    _prebuilt[:] = [application]


def application_for(config: NodeConfig, spans: SpanRecorder | None) -> GatewayApplication:
    """Return the prebuilt application if it has these settings, or else a new one."""
    settings = (config.limits, config.metrics_require_token, config.oidc, spans)
    if _prebuilt and _prebuilt[0].settings == settings:
        return _prebuilt[0]
    return GatewayApplication(
        config.limits,
        metrics_require_token=config.metrics_require_token,
        oidc=config.oidc,
        spans=spans,
    )
