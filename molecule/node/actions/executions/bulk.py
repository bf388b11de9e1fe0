"""Plan, start and stop bulk actions. The leader carries them out in `bulk_runner.py`."""

from collections.abc import Callable, Mapping
from typing import Any, Final

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import Limits
from molecule.model.codec import lossless_json
from molecule.model.errors import InvalidInput, NotFound
from molecule.model.operations.dead_letters import (
    GET_BULK_ACTION,
    START_BULK_ACTION,
    STOP_BULK_ACTION,
    BulkArguments,
)
from molecule.model.operations.declaration.base import ReasonArguments
from molecule.model.runtime import bulk_actions
from molecule.node.access import version_permissions, visibility
from molecule.node.access.authorizer import BULK_PERMISSIONS
from molecule.node.actions import change_reason
from molecule.node.actions.executions import bulk_selection
from molecule.node.actions.executions.bulk_selection import Selection
from molecule.node.actions.repair import bulk_plans
from molecule.node.actions.repair.bulk_items import WAYS
from molecule.node.actions.repair.planning import Repairs, request_of
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.node.submission.submitter import new_execution_id
from molecule.wire.v1 import commands_pb2 as c

_ANSWERS: Final = ("done", "not_done", "fail", "ask")


class BulkActions:
    """Plans, starts and stops bulk actions."""

    def __init__(
        self,
        *,
        forwarder: Forwarder,
        state: Callable[[], ClusterState],
        repairs: Repairs,
        limits: Limits,
        now_ms: Callable[[], int],
    ) -> None:
        self._forwarder = forwarder
        self._state = state
        self._repairs = repairs
        self._limits = limits
        self._now_ms = now_ms

    @handles_action(START_BULK_ACTION)
    async def _handle_start(self, call: ActionCall[BulkArguments]) -> View:
        bulk_id, planned = await self.start(call.actor, call.arguments, within_s=call.within_s)
        if not bulk_id:
            return planned
        return await call.read_back(GET_BULK_ACTION, bulk_id)

    async def start(
        self, actor: Actor, fields: BulkArguments, *, within_s: float
    ) -> tuple[str, Mapping[str, Any]]:
        """Commit a bulk action with its items, and return its id and plan.

        If the field `plan` is set, only the plan is returned: nothing is committed and the id is
        empty.
        """
        action, options = str(fields.get("action", "")), dict(fields.get("options") or {})
        if action in BULK_PERMISSIONS:
            policy.require_somewhere(actor, BULK_PERMISSIONS[action])
        filters = {name: str(value) for name, value in (fields.get("filter") or {}).items()}
        rate_count, rate_ms = bulk_selection.parse_rate(str(fields.get("rate") or ""))
        if action == "resolve" and options.get("answer") not in _ANSWERS:
            raise InvalidInput(
                f"resolve needs one of these answers: {', '.join(_ANSWERS)}", field="options"
            )
        name = str(fields.get("id") or "") or f"bulk-{new_execution_id(self._now_ms())}"
        if name in self._state().controls.bulks:
            return name, {}
        if action in WAYS:
            request_of(options)
        selection = await bulk_selection.select_items(
            self._repairs.sources,
            action,
            filters,
            items_max=min(int(fields.get("max") or bulk_actions.ITEMS_MAX), bulk_actions.ITEMS_MAX),
        )
        self._authorize(actor, action, selection, options)
        planned = bulk_selection.plan_view(action, selection, options)
        if fields.get("plan"):
            # The CLI continues a repair or a redrive with further actions.
            is_bounded = action == "retry" or len(selection.items) < bulk_actions.ITEMS_MAX
            names = selection.items if is_bounded else selection.items + selection.later_items
            arguments = (self._repairs, action, options, names, selection.causes)
            plans = bulk_plans.Summary()
            if action in WAYS:
                plans = await bulk_plans.describe(*arguments)
            record_name = self._repairs.sources.reads.record_names.of_item
            samples = [{**one, "record": await record_name(one["id"])} for one in selection.samples]
            mentioned = [{"id": one, "record": await record_name(one)} for one in plans.mentioned]
            later = (
                _still_resending(self._state(), filters) if action == bulk_actions.REPAIR else ()
            )
            return "", {
                **planned,
                "samples": samples,
                "effects": [*plans.lines, *planned["effects"], *later],
                "mentioned": mentioned,
                "skippable": list(plans.skippable),
                "refused": plans.refused,
            }
        if not selection.items:
            advice = f"; {bulk_actions.RESENDING}" if action == bulk_actions.REPAIR else ""
            raise NotFound(f"the filter matches nothing that {action} applies to{advice}")
        command = c.BeginBulk(
            bulk=name,
            action=action,
            filter=" ".join(f"{key}={value}" for key, value in filters.items() if value),
            items=selection.items,
            rate_count=rate_count,
            rate_ms=rate_ms,
            options=lossless_json.dumps(options).decode(),
            actor=protobuf_conversion.actor_to_wire(actor),
            reason=change_reason.read(fields, self._limits),
        )
        await self._propose(c.Command(version=1, begin_bulk=command), name, within_s)
        return name, planned

    def _authorize(
        self, actor: Actor, action: str, selection: Selection, options: Mapping[str, Any]
    ) -> None:
        actions = [action]
        if action == bulk_actions.REPAIR:
            actions.append("discard" if options.get("dismiss") else "redrive")
        for process, environment, *_ in selection.kinds:
            target = Resource(environment, process)
            for each in actions:
                policy.require(actor, BULK_PERMISSIONS[each], target)
            if version := options.get("version"):
                version_permissions.require_version_choice(
                    actor, self._state(), target, str(version)
                )

    @handles_action(STOP_BULK_ACTION)
    async def _handle_stop(self, call: ActionCall[ReasonArguments]) -> View:
        """Stop a bulk action. Items that were already processed are not undone."""
        command = c.StopBulk(
            bulk=call.name,
            actor=protobuf_conversion.actor_to_wire(call.actor),
            reason=change_reason.read(call.arguments, self._limits),
        )
        await self._propose(c.Command(version=1, stop_bulk=command), call.name, call.within_s)
        return await call.read_back(GET_BULK_ACTION, call.name)

    async def _propose(self, command: c.Command, name: str, within_s: float) -> None:
        rejections.require_applied(
            await self._forwarder.propose_with_retry([command], within_s=within_s), bulk=name
        )


def _still_resending(state: ClusterState, filters: Mapping[str, str]) -> list[str]:
    """Return a line about the executions that may soon leave records to the active version."""
    count = 0
    for one in state.executions.values():
        if not any(intent.is_open and intent.verifiable for intent in one.intents.values()):
            continue
        own = {"environment": one.environment, "process": one.process, "execution": one.id}
        is_selected = all(filters.get(name, value) == value for name, value in own.items())
        active = state.deployments.get((one.environment, one.process))
        is_replaced = active is not None and active.version != one.version
        count += is_selected and is_replaced and visibility.includes(one.environment, one.process)
    line = (
        f"{count} not included, because an earlier version still waits for `verify`; it gives up "
        "each request that has failed twice without an effect, so repeat the command then"
    )
    return [line] if count else []
