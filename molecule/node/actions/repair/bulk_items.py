"""Plan the items of a bulk retry, redrive or repair, and describe what those plans would do."""

from collections.abc import Mapping
from typing import Any, Final, NamedTuple, cast

from molecule.access.policy import Actor
from molecule.cluster.rules.executions import dead_letter_resolution, repairs
from molecule.cluster.rules.scheduling import run_queues
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution
from molecule.model.errors import MoleculeError
from molecule.model.naming.ids import ExecutionId
from molecule.model.operations.dead_letters import RedriveArguments
from molecule.model.runtime.bulk_actions import REPAIR
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.actions.repair import inputs
from molecule.node.actions.repair.cases import Subject
from molecule.node.actions.repair.planning import RETRY, Planning, refusal, request_of
from molecule.node.actions.repair.sources import letter_id
from molecule.node.operation_handlers import View
from molecule.repair import planner, shared_source
from molecule.repair.facts import Plan, Way
from molecule.storage.row_types import DeadLetterRow
from molecule.wire.v1 import commands_pb2 as c

WAYS: Final[Mapping[str, tuple[Way, ...]]] = {"retry": RETRY, "redrive": (Way.REDRIVE,), REPAIR: ()}
"""The ways that each bulk action may take."""
AWAITS_DEAD_LETTERS: Final = "to close when their dead letters are repaired"
_BRIEF_WAITS: Final = ("retry", "rate")


class Description(NamedTuple):
    """The kind of an item's plan, words for it that follow a count, and whether it is a refusal."""

    kind: object
    line: str
    is_refused: bool = False


class BulkItems:
    """Plans some items of one bulk action in one round."""

    def __init__(self, planning: Planning, action: str, options: Mapping[str, Any]) -> None:
        self._planning, self._sources, self._options = planning, planning.sources, options
        self._request = request_of(options, *WAYS[action])
        self._rerun: set[object] = set()
        self._finishing: set[str] = set()
        self.skippable: list[str] | None = None
        """The steps that each item described so far can leave out."""
        self._dismisses = action == REPAIR and bool(options.get("dismiss"))

    async def command(self, actor: Actor, name: str, *, key: str, reason: str) -> c.Command | None:
        """Return an item's command, or None if it must wait. Raises if a person must decide."""
        item, commands = await self._item(name), self._planning.commands
        subject, plan = await self._plan(item)
        if plan.way is Way.WAIT and self._is_progressing(subject):
            return None
        if plan.way is Way.NOTHING:
            closing = await commands.closing(actor, item, covered_by=plan.execution, reason=reason)
            if (
                subject
                and not plan.execution
                and await self._sources.has_open_letters(subject.case.execution)
            ):
                del closing.repair.closes[:]  # The last of them closes it.
            return c.Command(close_failure=closing)
        if subject is None or plan.way in (Way.NOTHING, Way.WAIT, Way.ASK):
            raise refusal("nothing was started", plan)
        if subject.letter is None:
            return c.Command(
                submit_execution=await commands.continuation(actor, subject, plan, key)
            )
        fields = cast("RedriveArguments", {**self._options, "reason": reason})
        command = await commands.redrive_request(actor, subject.letter, subject.content, fields)
        await commands.fill_redrive(command, subject, plan)
        return c.Command(submit_execution=command)

    async def describe(self, name: str) -> Description:
        """Describe what `command` would do with an item."""
        try:
            subject, plan = await self._plan(await self._item(name))
        except MoleculeError as error:
            if error.retryable or error.facts.get("field") == "skip":
                raise
            if error.facts.get("must_be_delivered"):
                line = (
                    "that a repair cannot run, because the trigger has refused the file or "
                    "message; correct it or the trigger, and deliver it again"
                )
                return Description(line, line, is_refused=True)
            # The message may quote a document, which the caller need not be able to read.
            command = "deadletter show" if dead_letter_resolution.is_id(name) else "why"
            line = (
                f"that cannot be repaired in their present state; see `molecule {command} {name}`"
            )
            return Description(error.code, line, is_refused=True)
        if subject:
            paths = [one.path for one in subject.case.profile.steps.values() if one.can_skip]
            shared = paths if self.skippable is None else self.skippable
            self.skippable = [path for path in shared if path in paths]
        if (
            subject
            and plan.way is Way.ASK
            and self._finishing & {*subject.case.others.unmarked.values()}
        ):
            line = "to plan again when the run that has sent some of their rows has finished them"
            return Description(line, line)
        if plan.way in (Way.RESUME, Way.REDRIVE, Way.RERUN):
            self._finishing.add(plan.execution)
        noun = "dead letter" if dead_letter_resolution.is_id(name) else "execution"
        if plan.way is Way.ASK:
            kind = tuple((one.risk, one.steps) for one in plan.objections)
            line = f"for a person to decide. For {noun} {name}, {planner.explain(plan)}"
            return Description(kind, line, is_refused=True)
        if plan.way is Way.WAIT and not self._is_progressing(subject):
            line = f"that cannot be repaired yet. For {noun} {name}, {planner.explain(plan)}"
            return Description(Way.WAIT, line, is_refused=True)
        line = planner.summary(plan)
        if subject and plan.way is Way.NOTHING and not plan.execution and subject.case.has_letters:
            line = AWAITS_DEAD_LETTERS
        elif plan.way is Way.NOTHING and plan.has_all_rows:
            line = "to close, because a later run has read the source again"
        elif subject and shared_source.is_assumed(subject.case, plan.execution):
            line = (
                "to close, because a later run has read the source again; rows that had left the "
                "source by then stay undelivered"
            )
        elif plan.way is Way.RERUN:
            run: object = plan.execution
            if subject and shared_source.should_read_again(subject.case):
                run = (subject.owner, subject.case.others.job)
            is_unchecked = plan.reads_again and not plan.has_all_rows
            if subject and is_unchecked and shared_source.may_miss_rows(subject.case):
                line += "; rows that have left the source since the failure stay undelivered"
            if run in self._rerun:
                line = "to close, because their input runs again"
            self._rerun.add(run)
        return Description(line, line)

    async def _item(self, name: str) -> View | DeadLetterRow:
        if dead_letter_resolution.is_id(name):
            return await self._sources.reads.dead_letters.row(name)
        return await self._planning.finished(name)

    async def _plan(self, item: View | DeadLetterRow) -> tuple[Subject | None, Plan]:
        version, state = str(self._options.get("version") or ""), self._sources.state()
        if not isinstance(item, DeadLetterRow):
            if self._dismisses or repairs.is_closed(state, item["id"]):
                return None, Plan(way=Way.NOTHING)
            return await self._planning.execution(item, self._request, version)
        if self._dismisses or letter_id(item) in state.resolved_letters:
            return None, Plan(way=Way.NOTHING)
        stored = await self._sources.payloads.read_row(item)
        content = inputs.of_dead_letter(item, stored, self._options)
        return await self._planning.dead_letter(item, content, self._request, version)

    def _is_progressing(self, subject: Subject | None) -> bool:
        """Return whether the execution that an item waits for will finish soon by itself."""
        executions = self._sources.state().executions
        names = (
            (subject.case.unfinished, subject.case.newer.running, subject.case.newer.running_newer)
            if subject
            else ()
        )
        runs = (subject.case.others.running, subject.case.others.creating) if subject else ()
        retries = self._sources.state().retries.get(subject.case.origin, ()) if subject else ()
        others = (executions.get(ExecutionId(name)) for name in (*names, *runs, *retries))
        return all(one is None or is_moving(self._sources.state(), one) for one in others)


def is_moving(state: ClusterState, execution: Execution) -> bool:
    """Return whether an execution runs, or will soon without an operator or a timer."""
    if execution.state is ExecutionState.PENDING:
        if run_queues.is_paused(state, execution.environment, execution.process):
            return False
        if (key := run_queues.key_of(execution)) and (queue := state.key_queues.get(key)):
            execution = state.executions[next(iter(queue))]
    moving = (ExecutionState.PENDING, ExecutionState.ASSIGNED)
    return execution.state in moving or execution.reason in _BRIEF_WAITS
