"""Dispatch the actions for operator controls and bulk actions to their handlers."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from molecule.access.policy import Actor
from molecule.model.errors import InvalidInput
from molecule.node.bulk_actions import BulkActions
from molecule.node.bulk_work import BulkWork
from molecule.node.lever_actions import LeverActions
from molecule.node.reads import Reads

VERBS: Final = frozenset(
    {
        *("pause_trigger", "resume_trigger", "fire_trigger", "rewind_trigger"),
        *("pause_queue", "resume_queue", "purge_queue"),
        *("maintenance", "begin_bulk", "stop_bulk"),
    }
)


@dataclass(frozen=True, slots=True, kw_only=True)
class LeverActs:
    """Routes operator controls and bulk actions. The caller must catch up the replica first."""

    levers: LeverActions
    bulks: BulkActions
    reads: Reads
    work: BulkWork | None = None
    """The runner that carries out bulk actions while this node leads."""

    async def act(
        self, verb: str, actor: Actor, name: str, fields: Mapping[str, Any], *, within_s: float
    ) -> tuple[str, str, Mapping[str, Any]]:
        """Carry out the action and return `(resource, name, view)`.

        If `resource` is not empty, the caller reads it back as the response. Otherwise `view` is
        the response.
        """
        levers = self.levers
        match verb:
            case "pause_trigger" | "resume_trigger":
                paused = verb == "pause_trigger"
                await levers.pause_trigger(actor, name, fields, paused=paused, within_s=within_s)
                if not paused and not levers.has_trigger(name):
                    environment, _, process = name.partition("/")
                    told = {"environment": environment, "process": process, "state": "off"}
                    return "", "", {**told, "paused": False}
            case "fire_trigger":
                await levers.fire(actor, name, fields, within_s=within_s)
            case "rewind_trigger":
                await levers.rewind(actor, name, fields, within_s=within_s)
            case "pause_queue" | "resume_queue":
                paused = verb == "pause_queue"
                await levers.pause_queue(actor, name, fields, paused=paused, within_s=within_s)
                environment, _, queue = name.partition("/")
                return "", "", {"environment": environment, "queue": queue, "paused": paused}
            case "purge_queue":
                purged = await levers.purge_queue(actor, name, fields, within_s=within_s)
                return "", "", purged
            case "maintenance":
                await levers.maintain(actor, fields, within_s=within_s)
                return "cluster", "", {}
            case "begin_bulk":
                begun, planned = await self.bulks.begin(actor, fields, within_s=within_s)
                return ("bulk", begun, {}) if begun else ("", "", planned)
            case "stop_bulk":
                await self.bulks.stop(actor, name, fields, within_s=within_s)
                return "bulk", name, {}
            case _:
                raise InvalidInput(f"there is no action {verb}")
        return "trigger", name, {}
