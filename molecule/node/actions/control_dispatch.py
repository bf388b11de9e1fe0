"""Dispatch the actions for operator controls and bulk actions to their handlers."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from molecule.access.policy import Actor
from molecule.model.errors import InvalidInput
from molecule.node.actions.bulk import BulkActions
from molecule.node.actions.bulk_runner import BulkRunner
from molecule.node.actions.operator_controls import OperatorControls
from molecule.node.queries.dispatch import QueryDispatcher

VERBS: Final = frozenset(
    {
        *("pause_trigger", "resume_trigger", "fire_trigger", "rewind_trigger"),
        *("pause_queue", "resume_queue", "purge_queue"),
        *("maintenance", "begin_bulk", "stop_bulk"),
    }
)


@dataclass(frozen=True, slots=True, kw_only=True)
class ControlDispatcher:
    """Routes operator controls and bulk actions. The caller must catch up the replica first."""

    controls: OperatorControls
    bulks: BulkActions
    reads: QueryDispatcher
    bulk_runner: BulkRunner | None = None
    """The runner that carries out bulk actions while this node leads."""

    async def act(
        self, verb: str, actor: Actor, name: str, fields: Mapping[str, Any], *, within_s: float
    ) -> tuple[str, str, Mapping[str, Any]]:
        """Carry out the action and return `(resource, name, view)`.

        If `resource` is not empty, the caller reads it back as the response. Otherwise `view` is
        the response.
        """
        controls = self.controls
        match verb:
            case "pause_trigger" | "resume_trigger":
                paused = verb == "pause_trigger"
                await controls.pause_trigger(actor, name, fields, paused=paused, within_s=within_s)
                if not paused and not controls.has_trigger(name):
                    environment, _, process = name.partition("/")
                    view = {"environment": environment, "process": process, "state": "off"}
                    return "", "", {**view, "paused": False}
            case "fire_trigger":
                await controls.fire(actor, name, fields, within_s=within_s)
            case "rewind_trigger":
                await controls.rewind(actor, name, fields, within_s=within_s)
            case "pause_queue" | "resume_queue":
                paused = verb == "pause_queue"
                await controls.pause_queue(actor, name, fields, paused=paused, within_s=within_s)
                environment, _, queue = name.partition("/")
                return "", "", {"environment": environment, "queue": queue, "paused": paused}
            case "purge_queue":
                purged = await controls.purge_queue(actor, name, fields, within_s=within_s)
                return "", "", purged
            case "maintenance":
                await controls.set_maintenance(actor, fields, within_s=within_s)
                return "cluster", "", {}
            case "begin_bulk":
                bulk_id, planned = await self.bulks.start(actor, fields, within_s=within_s)
                return ("bulk", bulk_id, {}) if bulk_id else ("", "", planned)
            case "stop_bulk":
                await self.bulks.stop(actor, name, fields, within_s=within_s)
                return "bulk", name, {}
            case _:
                raise InvalidInput(f"there is no action {verb}")
        return "trigger", name, {}
