"""Validate, encode and look up the HTTP listeners of active versions.

Each gateway gets the listeners from its node.

Invariant: no two active versions in an environment serve the same method and path.
"""

from collections.abc import Iterator
from typing import Any, Final

from molecule.cluster.listener import Listener
from molecule.cluster.state import ClusterState, Deployment
from molecule.model import http_path
from molecule.model.ids import ProcessName
from molecule.wire.v1 import commands_pb2 as wire

METHODS: Final = ("POST", "GET", "PUT", "PATCH", "DELETE")
_REPLIES: Final = ("result", "accepted")
_AUTHS: Final = ("token", "none")
_AUTHS_WITH_KEYS: Final = ("hmac", "basic")
_KEY_RULES: Final = 4
"""First rules version in which a listener may use `hmac` or `basic` authentication."""


def is_sound(listener: wire.Listener, *, rules_version: int) -> bool:
    """Return whether gateways can serve this listener."""
    auths = _AUTHS + (_AUTHS_WITH_KEYS if rules_version >= _KEY_RULES else ())
    return (
        listener.method in METHODS
        and listener.reply in _REPLIES
        and listener.auth in auths
        and not http_path.fault(listener.path)
    )


def listener(told: wire.Listener) -> Listener:
    """Decode a listener from a command or a row."""
    return Listener(
        method=told.method,
        path=told.path,
        reply=told.reply,
        auth=told.auth,
        timeout_ms=told.timeout_ms,
        body_bytes_max=told.body_bytes_max,
        checked=told.checked,
        rate_per_ms=told.rate_per_ms,
        rate_limit=told.rate_limit,
        rate_each=told.rate_each,
    )


def listener_row(kept: Listener | None) -> wire.Listener | None:
    """Encode a listener for a row."""
    if kept is None:
        return None
    return wire.Listener(
        method=kept.method,
        path=kept.path,
        reply=kept.reply,
        auth=kept.auth,
        timeout_ms=kept.timeout_ms,
        body_bytes_max=kept.body_bytes_max,
        checked=kept.checked,
        rate_per_ms=kept.rate_per_ms,
        rate_limit=kept.rate_limit,
        rate_each=kept.rate_each,
    )


def active(state: ClusterState) -> Iterator[tuple[Deployment, Listener]]:
    """Yield every enabled listener, sorted by environment and process."""
    for name in sorted(state.deployments):
        deployment = state.deployments[name]
        found = state.versions[deployment.process, deployment.version].listener
        if found is not None and deployment.trigger_on:
            yield deployment, found


def holder(state: ClusterState, environment: str, wanted: Listener) -> ProcessName | None:
    """Return the process that currently serves the same route as `wanted`, if any."""
    asked = claim(wanted.method, wanted.path)
    for deployment, found in active(state):
        if deployment.environment == environment and claim(found.method, found.path) == asked:
            return deployment.process
    return None


def address(environment: str, found: Listener | None) -> str:
    """Return a listener's address for display, such as `POST /in/prod/orders/{order}`, or ""."""
    return "" if found is None else f"{found.method} /in/{environment}{found.path}"


def claim(method: str, path: str) -> tuple[str, str]:
    """Return the method and path pattern, which two listeners must not share."""
    return method, http_path.shape(path)


def views(state: ClusterState) -> list[dict[str, Any]]:
    """Return the enabled listeners as JSON for the gateways."""
    return [
        {
            "environment": deployment.environment,
            "process": deployment.process,
            "method": found.method,
            "path": found.path,
            "reply": found.reply,
            "auth": found.auth,
            "timeout_ms": found.timeout_ms,
            "body_bytes_max": found.body_bytes_max,
            "checked": found.checked,
            "rate_per_ms": found.rate_per_ms,
            "rate_limit": found.rate_limit,
            "rate_each": found.rate_each,
        }
        for deployment, found in active(state)
    ]
