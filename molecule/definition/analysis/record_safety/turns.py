"""Decide whether the runs of a process take turns, whatever their input is, and why.

Invariant: runs that read the same source overlap only if the file allows it, or if it shows that
each run has work of its own. A step that declares nothing is no such evidence.
"""

from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Final, Protocol, runtime_checkable

from molecule.definition.analysis import step_roles
from molecule.definition.analysis.lineage import Lineage
from molecule.definition.analysis.record_safety import own_source, record_questions
from molecule.definition.analysis.record_safety.verdicts import Verdict, first_match
from molecule.definition.process import state_usage
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.model.effect import WriteKind
from molecule.model.runtime.versions import version_traits
from molecule.model.runtime.versions.source_profile import SourceProfile


class Reason(Enum):
    """The rule that has decided."""

    # Runs take turns.
    SYNC = auto()
    SAME_CHANGES = auto()
    """A write without a record key follows `diff`, and learns what a run has sent when it ends."""
    SAME_SOURCE = auto()
    SHARED_STATE = auto()
    """A step stores a persistent variable or a bookmark, from which the next run starts."""
    SHARED_SESSION = auto()
    """A step leaves a temporary table or a lock in its session, which only one run can have."""

    # Runs may overlap.
    NO_SOURCE = auto()
    NO_WRITES = auto()
    OPTION = auto()
    """The file sets `overlap`, `concurrency` or `fast_failover`, or is volatile."""
    WAITS_FOR_ITSELF = auto()
    """The run that a step starts and waits for would never get its turn."""
    OWN_SELECTION = auto()
    """The input selects the rows."""
    OWN_INPUT = auto()
    """The input reaches a write or a wait, so the list may only serve to look something up."""
    MAY_AWAIT_OWN_INPUT = auto()
    """A plug-in may read the input, and a run that waits for a person would block the others."""


_ADDING: Final = (WriteKind.APPEND, WriteKind.SEND)
_INPUT_NAMES: Final = frozenset({"trigger", "parent"})
_TAKING_TURNS: Final = (
    Reason.SYNC,
    Reason.SAME_CHANGES,
    Reason.SAME_SOURCE,
    Reason.SHARED_STATE,
    Reason.SHARED_SESSION,
)


@runtime_checkable
class _RunsStatement(Protocol):
    creates_temporary_table: bool
    takes_session_lock: bool


@dataclass(frozen=True, slots=True)
class Turns:
    """How the cluster schedules the runs of a process."""

    reason: Reason
    step: str = ""
    """The path of the step to which the reason refers, if any."""
    merges_waiting_runs: bool = False
    passes_parked_run: bool = False
    passes_waiting_run: bool = False
    passes_open_questions: bool = False
    leaves_open_questions: bool = False
    waiting_reason: str = field(default="", compare=False)
    """The reason for the value of `passes_waiting_run`."""

    @property
    def takes_turns(self) -> bool:
        """Whether the runs go one at a time."""
        return self.reason in _TAKING_TURNS

    def traits(self) -> dict[str, bool]:
        """Return the decision as the traits that the state machine reads."""
        return {
            version_traits.TAKES_TURNS: self.takes_turns,
            version_traits.MERGES_WAITING_RUNS: self.merges_waiting_runs,
            version_traits.PASSES_PARKED_RUN: self.passes_parked_run,
            version_traits.PASSES_WAITING_RUN: self.passes_waiting_run,
            version_traits.PASSES_OPEN_QUESTIONS: self.passes_open_questions,
            version_traits.LEAVES_OPEN_QUESTIONS: self.leaves_open_questions,
        }


def decide(definition: ProcessDefinition, source: SourceProfile | None) -> Turns:
    """Return how the runs are scheduled, given the result of `own_source.find`."""
    reason, step = _by_source(definition, source) if source else (Reason.NO_SOURCE, "")
    shared = source if reason is Reason.SAME_SOURCE else None
    merges = shared is not None and _merges_waiting_runs(definition, shared)
    if sync := definition.sync_step:
        return Turns(Reason.SYNC, sync.path, definition.trigger.capabilities.is_schedule)
    if write := _write_of_same_changes(definition):
        return Turns(Reason.SAME_CHANGES, write, merges)
    leaves = record_questions.may_leave_out(definition, source).holds
    if sharing := _shared_between_runs(definition, has_turns=shared is not None):
        return Turns(*sharing, merges, leaves_open_questions=leaves)
    if shared is None:
        return Turns(reason, step, leaves_open_questions=leaves)
    is_keyed = _are_all_keyed(definition, shared)
    takes_rows = _takes_rows_before_waiting(definition, shared)
    asks_alone = is_keyed and record_questions.are_independent(definition)
    return Turns(
        reason, step, merges, is_keyed, takes_rows.holds, asks_alone, leaves, takes_rows.reason
    )


def _by_source(definition: ProcessDefinition, source: SourceProfile) -> tuple[Reason, str]:
    options = definition.options
    if not _writes(definition, source):
        return Reason.NO_WRITES, source.step
    if options.overlap or options.concurrency_by is not None:
        return Reason.OPTION, source.step
    if options.fast_failover or options.durability != "durable":
        return Reason.OPTION, source.step
    if waiting := _step_awaiting_own_run(definition):
        return Reason.WAITS_FOR_ITSELF, waiting
    if definition.trigger.capabilities.is_schedule:
        return Reason.SAME_SOURCE, source.step
    if not source.is_shared:
        return Reason.OWN_SELECTION, source.step
    if source.is_worklist:
        return Reason.SAME_SOURCE, source.step
    if user := _step_using_input(definition, source):
        return Reason.OWN_INPUT, user
    steps = list(step_roles.nested(definition.steps))
    undeclared = next((one.path for one in steps if not one.names_its_inputs), "")
    if undeclared and any(map(_awaits_answer, steps)):
        return Reason.MAY_AWAIT_OWN_INPUT, undeclared
    return Reason.SAME_SOURCE, source.step


def _step_using_input(definition: ProcessDefinition, source: SourceProfile) -> str:
    """Return a write or a wait that the file connects to the run's own input, if there is one."""
    steps = list(step_roles.nested(definition.steps))
    earlier = list(step_roles.before(definition.steps, source.step))
    # Lineage lists everything that may reach a step, so it cannot show alone that the input does.
    is_mentioned = any(_mentions_input(one, is_before_read=one in earlier) for one in steps)
    if not (is_mentioned or source.has_other_work):
        return ""
    lineage = Lineage(definition, follows_only_settings=True)
    for step in steps:
        if step_roles.delivers(step) or (step.spec.waits and not step.is_block):
            origin = lineage.of_result(step) | lineage.of_condition(step)
            origin |= lineage.of_setting(step, (step.effect_key, step.once_key, step.record_key))
            # An earlier step may have fetched a record for this run alone, as from a queue.
            if origin.inputs or any(one.path in origin.reads for one in earlier):
                return step.path
    return ""


def _mentions_input(step: StepNode, *, is_before_read: bool) -> bool:
    """Return whether a step's own expressions read the input, other than for a log or a reply."""
    if step.capabilities.only_logs or step.capabilities.responds:
        return False
    keys = (step.effect_key, step.once_key, step.record_key, step.source_version)
    if is_before_read and not all(x.is_constant for x in state_usage.expressions_in(step.config)):
        return True
    expressions = state_usage.expressions_in((step.when, keys, step.config))
    return any(not _INPUT_NAMES.isdisjoint(one.program.names) for one in expressions)


def _awaits_answer(step: StepNode) -> bool:
    # Runs that overlap would all continue with the one decision about a record.
    return step.spec.waits and step.is_unrepeatable and not step.capabilities.asks_once_per


def _writes(definition: ProcessDefinition, source: SourceProfile) -> list[StepNode]:
    later = step_roles.after(definition.steps, source.step)
    return [one for one in later if step_roles.delivers(one) and not one.writes.is_private]


def _merges_waiting_runs(definition: ProcessDefinition, source: SourceProfile) -> bool:
    """Return whether one scheduled run certainly does the work of the next one too."""
    trigger = definition.trigger
    if not trigger.capabilities.is_schedule or trigger.component.runs_every_time:
        return False
    return not source.uses_trigger


def _are_all_keyed(definition: ProcessDefinition, source: SourceProfile) -> bool:
    """Return whether every write recognises the records that a parked run has sent."""
    return not source.unrepeatable and all(
        _is_keyed(definition, source, one) for one in _writes(definition, source)
    )


def _is_keyed(definition: ProcessDefinition, source: SourceProfile, write: StepNode) -> bool:
    is_named = write.path == source.mark or write.writes.records is not None
    is_named = is_named or write.record_key is not None
    return is_named or own_source.is_guarded(definition, write).holds


def _takes_rows_before_waiting(definition: ProcessDefinition, source: SourceProfile) -> Verdict:
    """Decide whether the next run would gain nothing by waiting for one that has reached a wait."""
    top = definition.steps
    first = next((at for at, one in enumerate(top) if any(map(_waits, one.all_steps()))), None)
    if first is None:
        return Verdict(False, "no step waits")
    trackers = [one for one in step_roles.nested(top) if step_roles.saves_progress(one)]
    if definition.options.failover == "restart":
        return Verdict(False, "it reads its rows again after a failover")
    # The next run would start from the same cursor, bookmark or baseline.
    if definition.progress.bookmarks or not all(one.capabilities.claims_keys for one in trackers):
        return Verdict(False, "it saves its progress only when it ends")
    if any(one.component.waits or one.component.passes_duplicates for one in trackers):
        return Verdict(False, "`dedup` would not drop its rows from a later run")
    leading = {one.path: one for one in step_roles.nested(top[:first])}
    if source.step not in leading:
        return Verdict(False, "it has not yet read its rows")
    claims = (one for one in step_roles.after(top, source.step) if one in trackers)
    is_claimed = any(one in top[:first] and not one.when for one in claims)
    connection, writes = leading[source.step].connection, _writes(definition, source)
    marks = [one for one in writes if one.path in leading and one.connection == connection]
    later = [one for one in writes if one.path not in leading]
    keyless = [one for one in later if not _is_keyed(definition, source, one)]
    may_mark = any(one.connection == connection or one.capabilities.starts_process for one in later)
    may_repeat = keyless or set(source.unrepeatable) - leading.keys()
    return first_match(
        # A claim is released if its run fails, so the writes need keys as well.
        (is_claimed and _are_all_keyed(definition, source), True, "`dedup` has claimed its rows"),
        # An insert takes no row out of the source.
        (all(one.writes.kind in _ADDING for one in marks), False, "its rows are not yet marked"),
        # A row that returns to the source would not be marked a second time.
        (any(one.once_per for one in marks), False, "`once_per` may skip the mark of a row"),
        (
            any(one.writes.kind not in _ADDING for one in keyless),
            False,
            "it may overwrite newer data",
        ),
        # Without a key, a payment would repeat if only a later step took its row out of the source.
        (may_mark and may_repeat, False, "a later step may be the one that marks its rows"),
        otherwise=(True, "it has marked its rows"),
    )


def _waits(step: StepNode) -> bool:
    waits_for_other = step.capabilities.starts_process and step.component.waits_for_end
    return step.spec.waits or waits_for_other or (step.is_block and step.capabilities.spread)


def _write_of_same_changes(definition: ProcessDefinition) -> str:
    """Return a write for which runs take turns even if `concurrency` would let them overlap."""
    plan = definition.progress
    write = next((path for path in plan.receivers if path not in plan.inherited), "")
    return write if write and _may_impose_turns(definition) else ""


def _shared_between_runs(
    definition: ProcessDefinition, *, has_turns: bool
) -> tuple[Reason, str] | None:
    """Return the reason and the step if runs that overlap would spoil each other's state.

    If the runs have turns already, they may still give them up. A bookmark that is saved late then
    only repeats rows whose writes have keys, whereas another variable would lose an update.
    """
    bookmarks = definition.progress.bookmarks.values()
    variables = set(definition.state.persistent if definition.state else ())
    if has_turns:
        variables.difference_update(*(one.variables for one in bookmarks))
    for step in step_roles.nested(definition.steps):
        if variables and variables & state_usage.written([step], state_usage.VARIABLE):
            reason = Reason.SHARED_STATE
        elif has_turns:
            continue
        elif _stores_fixed_bookmark(definition, step):
            reason = Reason.SHARED_STATE
        elif _leaves_session_state(definition, step):
            reason = Reason.SHARED_SESSION
        else:
            continue
        is_possible = definition.options.durability == "durable" and _may_impose_turns(definition)
        return (reason, step.path) if is_possible else None
    return None


def _stores_fixed_bookmark(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether a step stores a bookmark in the same row of a key table in every run."""
    if not any(step.path in one.puts for one in definition.progress.bookmarks.values()):
        return False
    key = step.config.expression("key")
    return key.is_constant and not key.program.names


def _leaves_session_state(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether later steps may rely on a table or a lock that this one leaves behind."""
    own = step.component
    if not isinstance(own, _RunsStatement):
        return False
    if not (own.creates_temporary_table or own.takes_session_lock):
        return False
    later = {x for one in step_roles.after(definition.steps, step.path) for x in one.connections}
    return step.connection in later or (own.takes_session_lock and bool(later))


def _may_impose_turns(definition: ProcessDefinition) -> bool:
    """Return whether the file neither rules out turns nor needs its runs to overlap."""
    options = definition.options
    if options.fast_failover or options.overlap in ("allow", "skip", "replace"):
        return False
    return not _step_awaiting_own_run(definition)


def _step_awaiting_own_run(definition: ProcessDefinition) -> str:
    for step in definition.all_steps():
        waits = step.capabilities.starts_process and step.component.waits_for_end
        if waits and step.config.template("process").shape == definition.name:
            return step.path
    return ""
