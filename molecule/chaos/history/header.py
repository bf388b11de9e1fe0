"""Define the header of a history: the run's parameters and its minimum coverage.

The runner writes the header before the first request, so the checkers know what to expect
independently of what happened.

Invariant: a run can raise the required coverage but never lower it to zero.
"""

from typing import Final, Literal

from pydantic import Field

from molecule.chaos.history.record_base import Record, Value
from molecule.model.effect import Effect

FORMAT: Final = 3
"""Version of the history format. `migrations/chaos_history.py` converts versions 1 and 2."""

HARNESS_FIELDS: Final = frozenset(
    ("commit", "workload", "processes", "bounds", "demands", "names_senders", "parked_may_remain")
)
"""The header fields that the project's chaos harness sets and `molecule chaos run` does not."""


class DeclaredStep(Value):
    """A step that calls the recording target once in every completed execution.

    The recording target is the mock server that logs effects. The step's name is unique within its
    process, including nested steps.
    """

    step: str
    effect: Effect
    takes_key: bool = False
    """Whether the target deduplicates requests, applying each effect key only once."""


class DeclaredProcess(Value):
    """The behaviour of a workload's process that the checkers rely on."""

    steps: tuple[DeclaredStep, ...] = ()
    """The steps that call the target, in execution order."""
    may_be_replaced: bool = False
    """Whether a later submission may cancel an execution (`overlap: replace`)."""
    ordered: bool = False
    """Executions with the same concurrency key run serially (`limit` 1, `on_park: block`)."""
    may_restart: bool = False
    """Whether committed steps may run again after a failover (`failover: restart`)."""
    holds: tuple[str, ...] = ()
    """Tables or streams on real servers that each store one effect per completed execution."""
    gives_back: bool = False
    """The process returns its input document as its result."""
    may_fail: bool = False
    """Executions may end as FAILED. Otherwise they must complete or be cancelled."""
    is_repaired: bool = False
    """An operator repairs every failure, so several executions may share the steps of one input."""


class Demands(Value):
    """The minimum number of events of each kind that a run needs in order to be conclusive.

    The minimums from `submissions` to `moved_executions` cannot be 0.
    """

    submissions: int = Field(default=100, ge=1)
    """The minimum number of acknowledged submissions."""
    completed: int = Field(default=100, ge=1)
    effects: int = Field(default=100, ge=1)
    faults: int = Field(default=1, ge=1)
    """The minimum number of confirmed faults that overlapped with work."""
    unknown_answers: int = Field(default=1, ge=1)
    moved_executions: int = Field(default=1, ge=1)
    late_words: int = Field(default=0, ge=0)
    """The minimum number of rejected stale commands, for runs in which former owners resume."""
    register_reads: int = Field(default=0, ge=0)
    register_writes: int = Field(default=0, ge=0)
    """The minimum number of register writes that were acknowledged as having changed the value."""
    ordered_executions: int = Field(default=0, ge=0)
    """The minimum number of executions that followed another with the same concurrency key and may
    have waited for it.
    """
    firings: int = Field(default=0, ge=0)
    cancelled: int = Field(default=0, ge=0)
    messages: int = Field(default=0, ge=0)
    """The minimum number of published messages that a broker acknowledged."""
    held: int = Field(default=0, ge=0)
    """The minimum number of effects found on real servers at the end of the run."""
    deployments: int = Field(default=0, ge=0)
    """The minimum number of deployments that were accepted under load."""
    repairs: int = Field(default=0, ge=0)
    """The minimum number of executions that retries, resumes and redrives returned under load."""


class Bounds(Value):
    """The tolerances that the checkers apply to the cluster under test."""

    late_effect_ms: int = Field(ge=0)
    """How long a former owner's request may still arrive after it lost the execution. This is the
    sum of the lease, its safety margin and the longest step timeout.
    """
    recovery_ms_max: int | None = None
    """The limit from the end of a fault to the next accepted submission; None for no limit."""
    goals_times: int | None = None
    """The factor by which an outage may exceed the recovery time goal in the execution contract.

    It is None if the machine is too small to run all nodes. Outages then have no limit, and a
    healthy node that is declared lost is reported but is not a violation.
    """
    timed_out_ms: int | None = None
    """The interval after which a resent request is explained by a step timeout, even without a
    fault. It is set only on an overloaded machine.
    """
    memory_growth_bytes_max: int = 128 * 2**20
    descriptors_growth_max: int = 32
    tasks_growth_max: int = 16
    disk_growth_bytes_max: int = 2**30


class Header(Record):
    """The first record: the parameters of the run, its nodes and its minimum coverage."""

    kind: Literal["header"] = "header"
    format: Literal[3] = FORMAT
    writer: Literal["command", "harness"] = "harness"
    """The program that wrote the history.

    `command` is `molecule chaos run`, which sees only the public API and writes each record as it
    happens. `harness` is the project's own harness, which owns the cluster, lists all its
    executions and writes the file after the run.
    """
    seed: int
    software: str = ""
    """The version of Molecule that recorded the run."""
    nodes: tuple[str, ...] = Field(min_length=1)
    voters: tuple[str, ...] = ()
    cluster: str = ""
    process: str = ""
    environment: str = ""
    minutes: float = 0.0
    target: str = ""
    """The address of the recording target that `molecule chaos` had paid, if there was one."""
    is_drill: bool = False
    """Whether the run is a restore drill, which loses acknowledged work on purpose."""
    commit: str = ""
    workload: str = ""
    processes: dict[str, DeclaredProcess] = Field(default_factory=dict)
    bounds: Bounds = Bounds(late_effect_ms=0)
    demands: Demands = Demands()
    kinds: tuple[str, ...] = ()
    """The fault kinds to inject, as far as time allows."""
    kinds_demanded: tuple[str, ...] = ()
    """The fault kinds that were requested by name. Each must be injected at least once."""
    names_senders: bool = True
    """Whether this machine's kernel can tell which worker process sent a request to the target."""
    parked_may_remain: bool = False
    """In-doubt and quarantined executions may remain, because the run does not resolve them."""

    @property
    def is_from_harness(self) -> bool:
        """Whether the project's harness recorded the run, rather than `molecule chaos run`."""
        return self.writer == "harness"
