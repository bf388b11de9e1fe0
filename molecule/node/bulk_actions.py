"""Plan, start and stop bulk actions. The leader carries them out in `bulk_runner.py`."""

from collections.abc import Callable, Mapping
from typing import Any, Final

import orjson

from molecule.access import policy
from molecule.access.policy import Action, Actor
from molecule.cluster.state import ClusterState
from molecule.config import Limits
from molecule.model import bulk
from molecule.model.errors import InvalidInput, NotFound
from molecule.node import bulk_finding, given_reasons, refusals, wire
from molecule.node.bulk_finding import Read
from molecule.node.forwarder import Forwarder
from molecule.node.submit import new_execution_id
from molecule.wire.v1 import commands_pb2 as c

RIGHTS: Final = {
    "cancel": Action.CANCEL,
    "retry": Action.SUBMIT,
    "resolve": Action.RESOLVE,
    "release": Action.RELEASE,
    "fail": Action.FAIL,
    "redrive": Action.SETTLE,
    "discard": Action.SETTLE,
}
_ANSWERS: Final = ("done", "not_done", "fail", "ask")


class BulkActions:
    """Plans, starts and stops bulk actions. The caller must catch up the replica first."""

    def __init__(
        self,
        *,
        forwarder: Forwarder,
        state: Callable[[], ClusterState],
        read: Read,
        limits: Limits,
        now_ms: Callable[[], int],
    ) -> None:
        self._forwarder = forwarder
        self._state = state
        self._read = read
        self._limits = limits
        self._now_ms = now_ms

    async def begin(
        self, actor: Actor, fields: Mapping[str, Any], *, within_s: float
    ) -> tuple[str, Mapping[str, Any]]:
        """Commit a bulk action with its items, and return its id and plan.

        With `plan`, commit nothing and return an empty id. `fields` may contain action, filter,
        plan, rate, max, reason, options and id.
        """
        action, options = str(fields.get("action", "")), dict(fields.get("options") or {})
        policy.check(actor, Action.READ if fields.get("plan") else RIGHTS.get(action, Action.READ))
        filters = {name: str(value) for name, value in (fields.get("filter") or {}).items()}
        rate_count, rate_ms = bulk_finding.rate(str(fields.get("rate") or ""))
        if action == "resolve" and options.get("answer") not in _ANSWERS:
            raise InvalidInput(
                f"resolve needs one of these answers: {', '.join(_ANSWERS)}", field="options"
            )
        name = str(fields.get("id") or "") or f"bulk-{new_execution_id(self._now_ms())}"
        if name in self._state().steering.bulks:
            return name, {}
        found = await bulk_finding.find(
            self._read,
            action,
            filters,
            items_max=min(int(fields.get("max") or bulk.ITEMS_MAX), bulk.ITEMS_MAX),
            page_size=self._limits.page_size_max,
        )
        planned = bulk_finding.planned(action, found, options)
        if fields.get("plan"):
            return "", planned
        if not found.items:
            raise NotFound(f"the filter matches nothing that {action} applies to")
        said = c.BeginBulk(
            bulk=name,
            action=action,
            filter=" ".join(f"{key}={value}" for key, value in filters.items() if value),
            items=found.items,
            rate_count=rate_count,
            rate_ms=rate_ms,
            options=orjson.dumps(options).decode(),
            actor=wire.actor_to_wire(actor),
            reason=given_reasons.read(fields, self._limits),
        )
        await self._say(c.Command(version=1, begin_bulk=said), name, within_s)
        return name, planned

    async def stop(
        self, actor: Actor, name: str, fields: Mapping[str, Any], *, within_s: float
    ) -> None:
        """Stop a bulk action. Items that were already processed are not undone."""
        known = self._state().steering.bulks.get(name)
        policy.check(actor, RIGHTS.get(known.action if known else "", Action.CANCEL))
        said = c.StopBulk(
            bulk=name,
            actor=wire.actor_to_wire(actor),
            reason=given_reasons.read(fields, self._limits),
        )
        await self._say(c.Command(version=1, stop_bulk=said), name, within_s)

    async def _say(self, command: c.Command, name: str, within_s: float) -> None:
        refusals.applied(await self._forwarder.insist([command], within_s=within_s), bulk=name)
