"""Validate, encode and look up the HTTP listeners of active versions.

Each gateway gets the listeners from its node.

Invariant: no two active versions in an environment serve the same method and path.
"""

from collections.abc import Iterator
from typing import Any, Final

from molecule.cluster.rules import replay_table
from molecule.cluster.state.cluster_state import ClusterState, Deployment
from molecule.cluster.state.records.listener import Listener
from molecule.model.naming import http_path
from molecule.model.naming.ids import ProcessName
from molecule.wire.v1 import commands_pb2 as wire

METHODS: Final = ("POST", "GET", "PUT", "PATCH", "DELETE")
_REPLIES: Final = ("result", "accepted", "empty")
_AUTH_KINDS: Final = ("token", "none", "hmac", "basic", "oidc", "mtls", "shared_token")


def is_valid(listener: wire.Listener, *, rules_version: int) -> bool:
    """Return whether gateways can serve this listener."""
    return (
        listener.method in METHODS
        and listener.reply in _REPLIES
        and listener.auth in _AUTH_KINDS
        and rules_version >= replay_table.LISTENER_REPLIES.get(listener.reply, 0)
        and rules_version >= replay_table.LISTENER_AUTH_KINDS.get(listener.auth, 0)
        and not http_path.validation_error(listener.path)
    )


def decode(message: wire.Listener) -> Listener:
    """Decode a listener from a command or a row."""
    return Listener(
        method=message.method,
        path=message.path,
        reply=message.reply,
        auth=message.auth,
        timeout_ms=message.timeout_ms,
        body_bytes_max=message.body_bytes_max,
        checked=message.checked,
        rate_per_ms=message.rate_per_ms,
        rate_limit=message.rate_limit,
        rate_each=message.rate_each,
        body=message.body,
        via_hub=message.via_hub,
        cors=tuple(message.cors),
        slash_parameters=tuple(message.slash_parameters),
        token_in=message.token_in,
    )


def encode(listener: Listener | None) -> wire.Listener | None:
    """Encode a listener for a row."""
    if listener is None:
        return None
    return wire.Listener(
        method=listener.method,
        path=listener.path,
        reply=listener.reply,
        auth=listener.auth,
        timeout_ms=listener.timeout_ms,
        body_bytes_max=listener.body_bytes_max,
        checked=listener.checked,
        rate_per_ms=listener.rate_per_ms,
        rate_limit=listener.rate_limit,
        rate_each=listener.rate_each,
        body=listener.body,
        via_hub=listener.via_hub,
        cors=listener.cors,
        slash_parameters=listener.slash_parameters,
        token_in=listener.token_in,
    )


def active(state: ClusterState) -> Iterator[tuple[Deployment, Listener]]:
    """Yield every enabled listener, sorted by environment and process."""
    for name in sorted(state.deployments):
        deployment = state.deployments[name]
        listener = state.versions[deployment.process, deployment.version].listener
        if listener is not None and deployment.trigger_on:
            yield deployment, listener


def route_owner(state: ClusterState, environment: str, wanted: Listener) -> ProcessName | None:
    """Return the process that currently serves the same route as `wanted`, if any."""
    return state.routes.get((environment, *route_key(wanted.method, wanted.path)))


def route_of(state: ClusterState, deployment: Deployment) -> tuple[str, str, str] | None:
    """Return the deployment's key in `state.routes`, or None if it has no enabled listener."""
    listener = state.versions[deployment.process, deployment.version].listener
    if listener is None or not deployment.trigger_on:
        return None
    return deployment.environment, *route_key(listener.method, listener.path)


def build_index(state: ClusterState) -> dict[tuple[str, str, str], ProcessName]:
    """Compute `state.routes` from the deployments."""
    return {
        route: deployment.process
        for deployment in state.deployments.values()
        if (route := route_of(state, deployment)) is not None
    }


def address(environment: str, listener: Listener | None) -> str:
    """Return a listener's address for display, such as `POST /in/prod/orders/{order}`, or ""."""
    return "" if listener is None else f"{listener.method} /in/{environment}{listener.path}"


def route_key(method: str, path: str) -> tuple[str, str]:
    """Return the method and path pattern, which two listeners must not share."""
    return method, http_path.canonical_form(path)


def gateway_views(state: ClusterState, *, via_hub_only: bool = False) -> list[dict[str, Any]]:
    """Return the enabled listeners as JSON for the gateways."""
    return [
        {
            "environment": deployment.environment,
            "process": deployment.process,
            "method": listener.method,
            "path": listener.path,
            "reply": listener.reply,
            "auth": listener.auth,
            "timeout_ms": listener.timeout_ms,
            "body_bytes_max": listener.body_bytes_max,
            "checked": listener.checked,
            "rate_per_ms": listener.rate_per_ms,
            "rate_limit": listener.rate_limit,
            "rate_each": listener.rate_each,
            "body": listener.body,
            "cors": list(listener.cors),
            "slash_parameters": list(listener.slash_parameters),
            "token_in": listener.token_in,
        }
        for deployment, listener in active(state)
        if state.runs_here(deployment.environment, deployment.process)
        and (listener.via_hub or not via_hub_only)
    ]
