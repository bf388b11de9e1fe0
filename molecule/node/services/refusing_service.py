"""Answer the gateway of a node that takes no part in the cluster's work."""

from dataclasses import dataclass
from pathlib import Path

import orjson

from molecule.config import Limits
from molecule.model.errors import Unavailable
from molecule.model.operations.gateway import GET_HEALTH
from molecule.node.services import gateway_calls
from molecule.rpc.local.frames import GATEWAY_SERVICE
from molecule.rpc.local.server import LocalServer
from molecule.wire.v1 import door_pb2 as d


@dataclass(frozen=True, slots=True)
class RefusingService:
    """A gateway service that reports why its node is not ready, and refuses every other request."""

    node: str
    role: str
    reason: str

    def local_server(self, socket_path: Path, secret: str, limits: Limits) -> LocalServer:
        """Return a server, not yet started, through which the gateway reaches this service."""
        services = {GATEWAY_SERVICE: gateway_calls.socket_service(self, limits)}
        return LocalServer(socket_path, services, secret=secret, limits=limits)

    async def submit(self, _request: d.SubmitRequest, _left_s: float) -> d.SubmitReply:
        """Refuse the submission, so that the caller tries another node."""
        raise Unavailable(self.reason)

    async def wait_for(self, _request: d.AwaitRequest, _left_s: float) -> d.AwaitReply:
        """Refuse to wait."""
        raise Unavailable(self.reason)

    async def act(self, _request: d.ActRequest) -> d.ReadReply:
        """Refuse the action."""
        raise Unavailable(self.reason)

    async def read(self, request: d.ReadRequest) -> d.ReadReply:
        """Report that this node is not ready, and refuse every other read."""
        if request.resource != GET_HEALTH.name:
            raise Unavailable(self.reason)
        health = {
            "ready": False,
            "started": True,
            "draining": False,
            "role": self.role,
            "reasons": [self.reason],
            "node": self.node,
            "leader": "",
        }
        return d.ReadReply(json=orjson.dumps(health))
