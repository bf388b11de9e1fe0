"""The `sync` step: its declaration, and the action that its input selects."""

from collections.abc import Collection, Mapping
from typing import Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import CONVERTS
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.component.sync.declaration import SyncDeclaration
from molecule.component.sync.host import SyncHost
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.component.writes import Writes
from molecule.expression.expression import data_error, format_value
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass, WriteKind
from molecule.model.errors import Conflict, NotFound, StepError
from molecule.model.sync.answers import Answer
from molecule.model.sync.commands import FORBIDDEN, FROM_API, Action, action_of
from molecule.model.sync.links import SIDE_NAMES
from molecule.steps.sync.actions import ActionRunner

_HELD_KINDS: Final = ("update", "delete")
_UNDO_ARGUMENTS: Final = ("record", "execution", "since_ms", "until_ms", "id", "side")
_FOR_EVENTS: Final = (Action.POLL, Action.CHECK)
_FOR_SUBMISSIONS: Final = (*_FOR_EVENTS, Action.PLAN, Action.COMPARE, Action.FIX)


@operation(
    "sync",
    Spec(
        title="Keep two applications in sync",
        icon="workflow",
        category="applications",
        search_terms=("synchronize", "synchronise", "two-way", "bidirectional", "mirror"),
        summary="Keep the records of two applications in agreement, in one or both directions.",
        fields={
            "source": Field.text("Connection of the first application."),
            "target": Field.text("Connection of the second application."),
            "records": Field.any(
                "The record types by name, each with its `source`, `target`, `match` and "
                "`fields`. See [sync](sync/README.md).",
                required=True,
            ),
            "compare_every": Field.duration(
                "Time between comparisons of all records. A difference raises an alert."
            ),
        },
        effect=None,
        has_sides=True,
        errors=(
            "`data` (`unsynchronized`, `not_stored`): a write was refused, unanswered or ignored, "
            "and the other records are written. `permanent` (`unknown_field`): a side lacks "
            "a mapped field. `data`: the input names an unknown record type or side. Otherwise, "
            "the error with which a side's list or connection failed."
        ),
        across_failover=(
            "The step runs again with current data. It checks the outcome of each interrupted "
            "write before it sends another for that record."
        ),
        example=Example(
            config=(
                "{type: sync, source: erp, target: shop, records: {customers: {"
                "source: {table: customers, key: id}, target: {table: clients, key: id}, "
                "match: {email: email}, fields: {full_name: name}}}}"
            ),
            given=({},),
            gives=(("poll erp and shop", {"action": "poll"}),),
        ),
    ),
)
class Sync(CoreCapabilities, standard=True):
    """Runs a sync as one call, whose requests the worker sends and times one by one."""

    synchronizes = True
    overlap_hazard = "keeps two applications in agreement"
    effect = Effect.IDEMPOTENT
    default_output = "replace"
    data_flow = CONVERTS
    writes = Writes(WriteKind.OVERWRITE, is_private=True)
    """Every write uses current data, so no repair can send outdated values."""

    def __init__(self, config: Config) -> None:
        self.declaration: SyncDeclaration = config.anything("declaration")
        self._compare_every_ms: int = config.anything("compare_every") or 0
        self._records = [one.rules.name for one in self.declaration.records]

    def ends_process_for(self, document: Document) -> bool:
        """Return whether the later steps are skipped, so that the report is the only result."""
        is_survey = action_of(document.fields or {}) in (Action.PLAN, Action.COMPARE)
        return is_survey or _is_from_api(document)

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the command that the input selects."""
        del context
        given = document.fields or {}
        action = action_of(given)
        facts = document.properties.get(TRIGGER_PROPERTY)
        is_from_api = _is_from_api(document)
        if not is_from_api and action not in (_FOR_EVENTS if facts else _FOR_SUBMISSIONS):
            raise StepError(
                f"an execution's input cannot select `{action}`; use the console or "
                "`molecule sync`, which check the permission",
                error_class=ErrorClass.PERMANENT,
                error_code=FORBIDDEN,
            )
        target = f"{action} {' and '.join(self.declaration.connections)}"
        return Request(target, {"action": action.value, **self._arguments(action, given)})

    def _arguments(self, action: Action, given: Mapping[str, Any]) -> dict[str, Any]:
        if action is Action.START:
            return {"overwrites": given.get("overwrites") or {}}
        if action in (Action.PLAN_UNDO, Action.UNDO):
            return {name: given[name] for name in _UNDO_ARGUMENTS if name in given}
        if action is Action.APPROVE:
            kinds = [_one_of("kinds", k, _HELD_KINDS) for k in given.get("kinds") or _HELD_KINDS]
            return {"record": given.get("record") or "", "kinds": kinds, "max": given.get("max")}
        if action is Action.ANSWER_MANY:
            names = ("answer", "selected", "state", "record", "max")
            return {name: given[name] for name in names if name in given}
        if action not in (Action.CHECK, Action.ANSWER):
            return {}
        ids = given.get("ids", given.get("id"))
        ids = ids if isinstance(ids, list) else [ids]
        if not all(isinstance(one, str | int) and one != "" for one in ids):
            raise data_error(f"each id must be a string or an integer; got {format_value(ids)}")
        arguments = {
            "record": _one_of("record", given.get("record"), self._records),
            "side": _one_of("side", given.get("side"), SIDE_NAMES),
            "ids": ids,
        }
        if action is Action.ANSWER:
            arguments["answer"] = _one_of("answer", given.get("answer"), list(Answer))
            arguments["candidate"] = str(given.get("candidate", ""))
        return arguments

    async def perform(self, client: object, request: Request, call: CallContext | None) -> Reply:
        """Run the command. Without the stored links, it could double records, and so refuses."""
        del call
        if not isinstance(client, SyncHost):
            raise StepError(
                "a sync runs only in a deployed process; use its plan to see what it would write",
                error_class=ErrorClass.PERMANENT,
                error_code="not_deployed",
            )
        runner = ActionRunner(self.declaration, client, self._compare_every_ms)
        try:
            reply = await runner.run(request.body)
        except (NotFound, Conflict) as error:
            raise StepError(
                error.message, error_class=ErrorClass.DATA, error_code=error.code
            ) from error
        if runner.failure:
            raise runner.failure
        return reply


def _is_from_api(document: Document) -> bool:
    facts = document.properties.get(TRIGGER_PROPERTY)
    return isinstance(facts, dict) and facts.get(FROM_API) is True


def _one_of(name: str, value: object, choices: Collection[str]) -> str:
    if not isinstance(value, str) or value not in choices:
        raise data_error(f"{name} must be one of {', '.join(choices)}; got {format_value(value)}")
    return value
