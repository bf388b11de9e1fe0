"""Encode the listeners for this node's gateway, which asks for them every second while in use."""

import hashlib
from collections.abc import Callable

import orjson

from molecule.cluster.rules import listener_routes
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import EntryResult


class ListenerTable:
    """The encoded listeners, which are kept until a deployment changes."""

    def __init__(self, state: Callable[[], ClusterState]) -> None:
        self._state = state
        self._inputs: tuple[bool, list[str]] | None = None
        self._revision = ""
        self._encoded = b""

    def observe(self, result: EntryResult) -> None:
        """Discard the encoded listeners if an applied entry may have changed them."""
        if result.changes.deployments_changed:
            self._inputs = None

    def read(self, known_revision: str, *, has_sign_in: bool) -> bytes:
        """Return the table as JSON, or only its revision if the gateway already has it."""
        state = self._state()
        inputs = (has_sign_in, list(filter(state.runs_here, state.environments)))
        if inputs != self._inputs:
            table = {"items": listener_routes.gateway_views(state), "has_sign_in": has_sign_in}
            self._revision = hashlib.sha256(orjson.dumps(table)).hexdigest()
            self._encoded = orjson.dumps({**table, "revision": self._revision})
            self._inputs = inputs
        if known_revision == self._revision:
            return orjson.dumps({"revision": self._revision})
        return self._encoded
