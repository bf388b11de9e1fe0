"""What the repair planner knows about a process version.

A worker derives it from the components' declarations, because the node loads no definitions.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from molecule.model.effect import Effect, WriteKind
from molecule.model.runtime.versions.source_profile import SourceProfile

RAN_TO_END: Final = "it ran to its end, and its failed documents are dead letters: redrive those"
"""The reason why an execution has no resume point. It is stored, so it must not change."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StepProfile:
    """One step. The tuples hold the paths of steps."""

    path: str
    index: int
    """The step's position in file order."""
    outline: str = ""
    """A digest of the steps up to this one; see `version_checks.py`."""
    mapping: str = ""
    """A digest of the settings that produce the step's document from the input."""
    effect: Effect = Effect.PURE
    kind: WriteKind | None = None
    """None if the step delivers nothing."""
    depends_on_order: bool = False
    """Whether sending an old document late can undo a newer one."""
    logged_key: str = ""
    """The target and the key under which the write log lists its records, if it does."""
    logged_targets: tuple[str, ...] = ()
    has_source_version: bool = False
    has_version_column: bool = False
    """Whether the target compares that version, whoever has written the record."""
    undone_removals: tuple[str, ...] = ()
    """The writes without a key that a document may pass instead, and that may remove its record."""
    alternatives: tuple[str, ...] = ()
    """The writes on the other paths of a block that sends each document along one path."""
    has_unclear_age: bool = False
    """Whether it writes the rows of a read, unless a step's own code mixes the input into them."""
    starts_process: str | None = None
    """The process that it starts; empty if the name is computed."""
    reapplies_writes: bool = False
    """Whether a rerun sets the records of its written documents again."""
    appends_list: bool = False
    relies_on_keys: bool = False
    has_own_key: bool = False
    needs_reads: bool = False
    """Whether a rerun can recognise the step's rows only with the records of earlier reads."""
    is_refreshed: bool = False
    """Whether it is a part of a full refresh, which a rerun repeats without harm."""
    removed_by: tuple[str, ...] = ()
    """The steps that may remove, in a rerun, the rows that this one then skips as written."""
    reads_current: bool = False
    """Whether it reads the present state of single records, unlike a whole file."""
    consumes_source: bool = False
    stores_bookmark: bool = False
    saves_progress: bool = False
    can_skip: bool = False
    """Whether the later steps need nothing from it."""
    has_stable_keys: bool = False
    """Whether each effect key names a document that a rerun gives the same id."""
    shares_intents: bool = False
    """Whether one intent may cover several documents."""
    skips_sent_changes: bool = False
    """Whether it leaves out the changes from `diff` that a failed execution has sent."""
    is_loop: bool = False
    once_key: str = ""
    """The name and the source of the key under which it sends each record once, if any."""
    once_for_ms: int = 0
    has_once_per: bool = False
    once_per_length: int = 0
    """The number of fields in its `once_per` key."""
    has_verify: bool = False
    is_final: bool = False
    """Whether it delivers something that a later write cannot correct, such as a payment."""
    joins_rows: bool = False
    """Whether one of its requests may hold several rows of the source."""
    is_once_per_change: bool = False
    """Whether that key comes from `diff`, and so recognises only a record's latest change."""
    reports_items: bool = False
    """Whether a request that counts as done may have left some of its items as dead letters."""
    is_rewritable: bool = False
    """Whether a rerun on another version writes its records again."""
    decided_by: str = ""
    """The lookup whose result decides whether the step creates a record."""
    updates: tuple[str, ...] = ()
    """The writes that this lookup selects for a record that it has found."""
    rewinds_to: int = 0
    """The index of the earliest step from which its document can safely run again."""
    is_lookup: bool = False
    sources: tuple[str, ...] = ()
    """The steps that have set the fields which it reads, and at which its document can start."""
    passed_writes: tuple[str, ...] = ()
    """The earlier writes, which such a start must leave out."""
    has_lost_lookup: bool = False
    """Whether it also depends on a lookup at which its document cannot start."""
    restarts_at: str = ""
    """The earliest step at which its document's row can start again, as that step got it."""
    row_place: str = ""
    """Names that row in every version."""
    restart_writes: tuple[str, ...] = ()
    """The writes that such a start must leave out."""
    is_mapped: bool = False
    """Whether its document differs from that row."""
    entry: str = ""
    """The enclosing block at which an execution must start instead, if any."""
    needs_list: tuple[str, ...] = ()
    """The steps that would take a single document that starts here for its whole list."""
    compares_list: tuple[str, ...] = ()
    """Those that would report all other documents as removed."""
    ran_anyway: tuple[str, ...] = ()
    """The effects of a `finally` or of earlier iterations, which a failure here did not prevent."""
    undoable: tuple[str, ...] = ()
    """The earlier steps that a failure of the execution compensates."""
    undoable_in_try: tuple[str, ...] = ()
    """Those that a `try` may have compensated in a completed execution."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RepairProfile:
    """One process version."""

    steps: Mapping[str, StepProfile] = field(default_factory=dict)
    """The steps by path, in file order."""
    reads: Mapping[str, bool] = field(default_factory=dict)
    """The reads before any write, and whether each is always a list."""
    reads_current: bool = False
    """Whether a rerun writes the source's present data, however old its input is."""
    source: SourceProfile | None = None
    lookup: str = ""
    """The first read of a present record that replaces the input, if no write precedes it."""
    passes_reserved_rows: bool = False
    """Whether a cursor or other progress can move past the rows that `dedup` has reserved."""
    has_bookmark: bool = False
    """Whether a stored value selects the rows to read, so that even one row is a list."""
    is_ordered: bool = False
    """Whether the executions of one concurrency key run one at a time."""
    has_one_record: bool = False
    """Whether an execution's business keys describe all that it writes."""
    message_key: tuple[tuple[str, ...], ...] = ()
    """The paths in an encoded input that name the record of every write whose order matters."""
    has_forwarded_input: bool = False
    """Whether its trigger gets the input from a queue of the cluster, and not from the source."""
    has_watched_rows: bool = False
    """Whether its input is rows of a source, which may be deleted without a further input."""
    orders_writes: bool = False
    """Whether a batch must leave the same data as its messages one at a time."""
    undoes: bool = False
    compares_baseline: bool = False
    """Whether a step outputs changes, which no later read returns again."""
    needs_file: tuple[str, ...] = ()
    """The steps that would take a record that the trigger set aside for its whole file."""

    @property
    def logged_keys(self) -> set[str]:
        """The keys under which the write log lists the records of this version."""
        return {step.logged_key for step in self.steps.values() if step.logged_key}

    @property
    def may_duplicate(self) -> bool:
        """Whether a second execution with the same input may have a second effect."""
        adding = (
            x for x in self.steps.values() if x.is_final or x.appends_list or x.relies_on_keys
        )
        return not all(one.has_once_per or one.has_own_key for one in adding)

    @property
    def saves_progress(self) -> bool:
        """Whether later executions skip the documents of one that has completed."""
        return any(step.saves_progress for step in self.steps.values())


def start_problem(step: str, entry: str | None, *, fits_entry: bool = False) -> str:
    """Return why no execution can start at a step. `entry` is None if there is no such step."""
    if entry is None:
        return f"this version has no step {step}: specify the step to start at"
    if entry:
        way = f"start at {entry}" if fits_entry else "run the input again with `molecule repair`"
        return f"{step} is inside {entry}, which can only be started as a whole: {way}"
    return ""
