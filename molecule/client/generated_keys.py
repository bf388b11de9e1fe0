"""Generate idempotency keys whose timestamps follow the cluster's clock.

The cluster rejects a key whose timestamp is too old or too far ahead, and reports its own time.
Keys are generated from that time afterwards, so a client with a wrong clock still gets work done.

Invariant: only a key that the current call generated, and that was never accepted, is replaced.
"""

import secrets
import time
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from molecule.client.errors import Rejected
from molecule.client.failover import ApiRequest, ApiResponse
from molecule.model.naming.idempotency_keys import make_key


class KeyGenerator:
    """Generates keys from the local clock, corrected by the last time that a cluster reported."""

    def __init__(self) -> None:
        self._offset_ms = 0

    def generate(self) -> str:
        """Return a new key."""
        return make_key(time.time_ns() // 1_000_000 + self._offset_ms, secrets.token_bytes(10))

    def corrected(self, call: ApiRequest, outcome: ApiResponse | Rejected) -> ApiRequest | None:
        """Return the request with a new key if its generated key had the wrong time, or None."""
        if not call.is_key_generated or not self.learn(outcome):
            return None
        return replace(call, key=self.generate(), is_key_generated=False)

    def learn(self, outcome: ApiResponse | Rejected) -> bool:
        """Adopt the cluster's time if all submissions were rejected for their keys' timestamps.

        Return whether they were.
        """
        problems = [] if outcome.follows_unknown_outcome else _problems(outcome)
        if not problems or not all("cluster_time_ms" in problem for problem in problems):
            return False
        self._offset_ms = int(problems[0]["cluster_time_ms"]) - time.time_ns() // 1_000_000
        return True


def _problems(outcome: ApiResponse | Rejected) -> Sequence[Mapping[str, Any]]:
    if isinstance(outcome, Rejected):
        return [outcome.problem]
    return [item.get("problem", {}) for item in outcome.value.get("results", ())]


KEYS = KeyGenerator()
"""The generator that all clients in this process share, as they share the clock."""
