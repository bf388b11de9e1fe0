"""The inputs and the result of the repair planner."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum, StrEnum, auto
from typing import NamedTuple

from molecule.model.runtime.versions.repair_profile import RepairProfile
from molecule.repair.other_runs import OtherRuns
from molecule.repair.past_effects import PastEffects
from molecule.repair.row_comparison import Difference, Outdated


class Way(StrEnum):
    """What a repair does."""

    NOTHING = "nothing"
    RESUME = "resume"
    REDRIVE = "redrive"
    RERUN = "rerun"
    WAIT = "wait"
    ASK = "ask"


class Risk(Enum):
    """The kind of an objection. An operator can accept the first two."""

    REPEAT = auto()
    OVERWRITE = auto()
    SOURCE = auto()
    """The stored rows differ from the source's. An operator chooses between them."""
    BUSY = auto()
    IMPOSSIBLE = auto()


class Rows(StrEnum):
    """The rows that an operator wants delivered, if the source has changed since a failure."""

    STORED = "stored"
    CURRENT = "current"


class Objection(NamedTuple):
    """A reason not to take one way."""

    risk: Risk
    reason: str
    steps: tuple[str, ...] = ()
    advice: str = ""
    loses_data: bool = False
    """Whether accepting it may lose rows, so that no refusal suggests the flag that does."""
    records: tuple[str, ...] = ()
    """Clauses with the keys of the rows that it concerns. Only an error may show them."""

    def __str__(self) -> str:
        return f"{self.reason}: {', '.join(self.steps)}" if self.steps else self.reason


@dataclass(frozen=True, slots=True, kw_only=True)
class RepairRequest:
    """What the operator has asked for and allowed."""

    ways: tuple[Way, ...] = ()
    """The acceptable ways. Empty leaves the choice to the planner."""
    may_repeat: bool = False
    may_overwrite: bool = False
    rows: Rows | None = None
    has_new_keys: bool = False
    is_corrected: bool = False
    start: str | None = None
    """The step at which a redrive starts instead of the failed one; empty for the first step."""
    skipped: tuple[str, ...] = ()


class SavedPosition(NamedTuple):
    """Where an execution can resume, or else the `refusal` that says why it cannot."""

    refusal: str = ""
    step: str = ""
    outline: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class DeadLetter:
    """Where and how a document failed."""

    stood_at: str
    """The step that held the document; empty if unknown."""
    failed_at: str
    """The step that failed, which may be nested inside `stood_at`."""
    may_be_done: bool = False
    """Whether the failed step may have had an effect."""
    has_result: bool = False
    """Whether the document holds the result of the failed step, which then sends nothing."""
    needs_review: bool = False
    """Whether it reports a conflict that no later run resolves."""
    is_unreadable: bool = False
    is_unsubmitted: bool = False
    """Whether a trigger set the document aside, so that no step has run for it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NewerWork:
    """What the other executions of the process mean for a repair."""

    related: str = ""
    """An execution with newer data that may concern the same records."""
    unchecked: Mapping[str, str] = field(default_factory=dict)
    """The keyed steps for which the write log may lack a newer write, each with its execution."""
    unlisted_rows: frozenset[str] = frozenset()
    """The steps for which the records of the repair's own input are unknown."""
    is_complete: bool = True
    """False if later executions were purged, or are too many to compare."""
    running: str = ""
    """An unfinished repair with which this one could race."""
    running_newer: str = ""
    """An unfinished execution with newer data that may concern the same records."""
    message_keys: int = 0
    """The number of different keys among the messages of the repair's own input, if known."""
    must_rewrite: bool = False
    """Whether only writing all rows of the failure again keeps their order."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Case:
    """Everything that is known about one finished execution, or about one of its dead letters."""

    execution: str
    origin: str
    state: str
    profile: RepairProfile
    """The version that would do the repair."""
    former_profile: RepairProfile | None
    """The version that ran, or None if it is no longer stored."""
    version: str = ""
    """The id of the version that ran, if the repair would use another."""
    has_other_version: bool = False
    """Whether any attempt ran on another version than the repair would."""
    has_old_mapping: bool = False
    """Whether the steps before `begins_at` may have changed since they produced the document."""
    row_place: str | None = None
    """The `StepProfile.row_place` of the stored row, if this version would read the same row."""
    letter: DeadLetter | None = None
    begins_at: str = ""
    is_part: bool = False
    """Whether the execution has only the document of a dead letter."""
    is_resumed: bool = False
    refused_write: str = ""
    """The error, if it failed because a write might have replaced newer data."""
    is_alone: bool = False
    """Whether the dead letter's document was its whole list."""
    has_bad_data: bool = False
    lacks_rows: bool = False
    """Whether it failed because rows were missing from its list."""
    has_changed_source: bool = False
    """Whether it was a rerun that failed because its source had changed."""
    has_letters: bool = False
    ran_to_end: bool = False
    """Whether each document has finished or become a dead letter."""
    taken_over_by: str | None = None
    """The later attempt that has got the same documents."""
    is_closed: bool = False
    """Whether the execution's failure is recorded as repaired or dismissed."""
    has_unclear_rerun: bool = False
    """Whether the input has run again since the dead letter, with an unknown result."""
    position: SavedPosition = SavedPosition("it has no saved position")  # noqa: RUF009
    input_problem: str = ""
    is_input_erased: bool = False
    has_reads: bool = True
    """Whether the cluster still has the digests of the rows that the attempts have read."""
    has_completed: bool = False
    """Whether an attempt at the whole input has completed."""
    unfinished: str = ""
    """An attempt at the same documents that has not finished."""
    skipped: tuple[str, ...] = ()
    """The writes that the execution has left out."""
    guarded: frozenset[str] = frozenset()
    """The steps for which the cluster still knows each record that the attempts have sent."""
    is_verified: bool = False
    """Whether a rerun asks the target before each `once` request, as after an import."""
    forgotten: tuple[str, ...] = ()
    """The steps whose started executions the cluster may no longer know by their keys."""
    partly_refused: str = ""
    """The step whose request of several items was refused by a response that names none."""
    past: PastEffects = field(default_factory=PastEffects)
    newer: NewerWork = field(default_factory=NewerWork)
    others: OtherRuns = field(default_factory=OtherRuns)
    difference: Difference | None = None
    """The result of a new read, if a first plan has needed one."""
    outdated: tuple[Outdated, ...] = ()
    """The writes of a first plan whose records have since got a different input."""
    overtaken: tuple[str, ...] = ()
    """The writes of unclear age whose records, after a new read, a newer input has written."""
    whole: Case | None = None
    """For a dead letter or a part: the latest attempt at the whole input, if it was asked for."""

    @property
    def repeatable(self) -> set[str]:
        """The `once` steps that recognise the stored documents, however old those are."""
        return {path for path in self.guarded if not self.profile.steps[path].is_once_per_change}

    @property
    def verified(self) -> set[str]:
        """The `once` steps whose `verify` tells a rerun which requests it must leave out."""
        steps = self.profile.steps.values() if self.is_verified else ()
        return {one.path for one in steps if one.has_verify and not one.reports_items}

    @property
    def bulk_steps(self) -> set[str]:
        """The steps that may have sent a request of which the target refused only some items."""
        steps = (one.path for one in self.profile.steps.values() if one.reports_items)
        return set(filter(self.past.may_have_run, steps))

    @property
    def is_load(self) -> bool:
        """Whether the attempts have read rows of a source, and not only looked something up."""
        profile = self.former_profile or self.profile
        return self.has_read_list or (profile.has_bookmark and bool(profile.reads))

    @property
    def has_read_list(self) -> bool:
        """Whether the attempts have read a list of rows, which the engine then records."""
        reads = (self.former_profile or self.profile).reads
        return any(is_list or path in self.past.expanded for path, is_list in reads.items())


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """The planner's decision."""

    way: Way
    execution: str = ""
    """The execution to continue or, for `NOTHING`, the one that has done the work."""
    begins_at: str = ""
    has_new_keys: bool = False
    repeats_records: bool = False
    """Whether the operator wants `once_per` steps to send their records a second time."""
    covers_parts: bool = False
    """Whether a rerun takes over the dead letters and failed redrives of earlier attempts."""
    reads_again: bool = False
    rewritten: tuple[str, ...] = ()
    """The overwrites that send all records again, because the process may have been corrected."""
    uncorrected: tuple[str, ...] = ()
    """The writes whose delivered records keep the values of an earlier version."""
    skipped: tuple[str, ...] = ()
    resent: tuple[str, ...] = ()
    """The writes that have already run, and that run again."""
    uncompared: tuple[str, ...] = ()
    """The writes that may undo those of a later document in the same list."""
    duplicating: tuple[str, ...] = ()
    """For `ASK`: the writes whose targets could get a record twice with `may_repeat`."""
    drops_rows: bool = False
    """Whether it leaves out the stored rows that have changed or left the source."""
    has_all_rows: bool = False
    """Whether a comparison has shown that no stored row is given up."""
    unconfirmed_input: str = ""
    """Why nothing confirms the stored input that it sends to such a step."""
    is_current: bool = False
    """Whether all its writes count as new, and not as old as the input."""
    may_overwrite: bool = False
    objections: tuple[Objection, ...] = ()
    """The reasons for `ASK` or `WAIT`, or else the risks that the operator has accepted."""
