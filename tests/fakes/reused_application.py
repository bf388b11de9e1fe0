"""One REST application for many tests, because building its routes costs more than most tests.

The middleware starts empty in each test. The metrics and the listeners' route table and rate limits
carry over, so a test of those must build its own application.
"""

from functools import cache
from typing import Any

from fastapi import FastAPI

from molecule.api.application import build
from molecule.config import Limits
from tests.fakes.gateway_service import FakeGatewayService
from tests.fakes.virtual_time import VirtualTime


class _Forwarder:
    """A stand-in for the current test's object."""

    target: Any = None

    def __getattr__(self, name: str) -> Any:
        return getattr(self.target, name)


_service, _retry_timing = _Forwarder(), _Forwarder()


@cache
def _application() -> FastAPI:
    return build(_service, Limits(), retry_timing=_retry_timing)


def reused_application(service: FakeGatewayService, time: VirtualTime) -> FastAPI:
    """Return the application with default limits, connected to `service` until the next call."""
    _service.target, _retry_timing.target = service, time.retry_timing()
    app = _application()
    app.middleware_stack = None
    return app
