"""Report a worker node's readiness and its own metrics.

Invariant: responses name no process, connection or file, because callers are not authenticated.
"""

from collections.abc import Callable
from http import HTTPStatus
from typing import Final

import orjson

from molecule.cluster.rules.scheduling import reserved_slots
from molecule.config import NodeConfig
from molecule.node.agent.decisions import AgentCore
from molecule.node.clocks.cluster_clock import boottime_us
from molecule.node.monitoring.health_server import Response
from molecule.telemetry.metrics.exposition import MetricsFormat
from molecule.telemetry.metrics.node_metrics import NodeMetrics

_SCRAPE_REUSED_US: Final = 1_000_000


class WorkerNodeHealth:
    """The responses of `/livez`, `/startupz`, `/readyz` and `/metrics`."""

    def __init__(
        self,
        config: NodeConfig,
        agent: AgentCore,
        metrics: NodeMetrics,
        now_us: Callable[[], int] = boottime_us,
    ) -> None:
        self._config, self._agent, self._metrics, self._now_us = config, agent, metrics, now_us
        self._scrape = b""
        self._scrape_expires_us = 0

    def respond(self, path: str) -> Response:
        match path:
            case "/livez":
                return _json(HTTPStatus.OK, alive=True)
            case "/startupz" | "/readyz":
                reasons = self._unready_reasons()
                # A failed startup probe restarts the node, which would not bring the voters back.
                fails = bool(reasons) and path == "/readyz"
                status = HTTPStatus.SERVICE_UNAVAILABLE if fails else HTTPStatus.OK
                return _json(
                    status,
                    ready=not reasons,
                    started=True,
                    reasons=reasons,
                    node=self._config.id,
                    role="worker",
                )
            case "/metrics" if self._config.metrics_require_token:
                message = b"metrics_require_token is set, and a worker node cannot check tokens\n"
                return Response(HTTPStatus.FORBIDDEN, message)
            case "/metrics":
                return Response(HTTPStatus.OK, self._render(), MetricsFormat.TEXT.media_type)
        return Response(HTTPStatus.NOT_FOUND, b"use /livez, /startupz, /readyz or /metrics\n")

    def _unready_reasons(self) -> list[str]:
        agent, reasons = self._agent, []
        if agent.lease_until_us <= self._now_us():
            reasons.append("this node has no lease: check that it can reach the cluster's leader")
        if agent.pool.start_error:
            reasons.append("this node cannot start workers: its log has the cause")
        if agent.draining.unhealthy:
            reasons.append("this node is unhealthy: `molecule node list` shows the cause")
        if agent.draining.is_requested:
            reasons.append("this node is draining: it accepts no work until it is undrained")
        return reasons

    def _render(self) -> bytes:
        now_us, metrics, used = self._now_us(), self._metrics, len(self._agent.held)
        if now_us >= self._scrape_expires_us:
            metrics.raft.lease_margin.set((self._agent.lease_until_us - now_us) / 1_000_000)
            metrics.slots.labels("used").set(used)
            metrics.slots.labels("free").set(
                max(0, reserved_slots.with_reserve(self._config.slots) - used)
            )
            self._scrape = metrics.render_for_worker_node()
            self._scrape_expires_us = now_us + _SCRAPE_REUSED_US
        return self._scrape


def _json(status: HTTPStatus, **fields: object) -> Response:
    return Response(status, orjson.dumps(fields), "application/json")
