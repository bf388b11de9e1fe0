"""The first line of a history: what a run was to do, on whom, and what it must show at least.

Who runs it declares this before the first request, so that a check knows what to expect without
having seen it. What must stay true: demands can be raised by a run and never lowered to nothing.
"""

from typing import Final, Literal

from pydantic import Field

from chaos.record import Record, Value
from molecule.model.effect import Effect

FORMAT: Final = 2
"""Version of the form of a history; a reader refuses every other."""


class DeclaredStep(Value):
    """A step that calls the recording target once in each execution that completes.

    No other step of its process, however deep, has its name.
    """

    step: str
    effect: Effect
    takes_key: bool = False
    """The target applies an effect key once, whatever arrives."""


class DeclaredProcess(Value):
    """What a process of the workload does, as far as the checks rely on it."""

    steps: tuple[DeclaredStep, ...] = ()
    """All that call the target, one after the other in this order."""
    may_be_replaced: bool = False
    """`overlap: replace`: a later submission may end it as CANCELLED."""
    ordered: bool = False
    """Executions with one concurrency key run one after the other (`limit` 1, `on_park: block`)."""
    may_restart: bool = False
    """`failover: restart`: committed steps may be done again."""
    holds: tuple[str, ...] = ()
    """Places at real servers, each of which has one effect of every execution that completes."""
    gives_back: bool = False
    """Its result is the document that it was given."""
    may_fail: bool = False
    """Its executions may end as FAILED; those of all others complete or are cancelled."""


class Demands(Value):
    """What a run must show at least, or it proves nothing. The first six are never 0."""

    submissions: int = Field(default=100, ge=1)
    """Acknowledged ones."""
    completed: int = Field(default=100, ge=1)
    effects: int = Field(default=100, ge=1)
    faults: int = Field(default=1, ge=1)
    """Confirmed by their effect, and met by work."""
    unknown_answers: int = Field(default=1, ge=1)
    moved_executions: int = Field(default=1, ge=1)
    late_words: int = Field(default=0, ge=0)
    """Words of former owners, refused: for runs that wake somebody up."""
    register_reads: int = Field(default=0, ge=0)
    register_writes: int = Field(default=0, ge=0)
    """Those that changed something, as their clients were told."""
    ordered_executions: int = Field(default=0, ge=0)
    """Executions that had to wait behind another one of their key, or could have."""
    firings: int = Field(default=0, ge=0)
    cancelled: int = Field(default=0, ge=0)
    messages: int = Field(default=0, ge=0)
    """Those that a broker has acknowledged."""
    held: int = Field(default=0, ge=0)
    """Effects that real servers hold at the end."""
    deployments: int = Field(default=0, ge=0)
    """Those that were accepted while work went on."""


class Bounds(Value):
    """Numbers of the cluster under test that the checks allow for."""

    late_effect_ms: int = Field(ge=0)
    """Lease, margin and the longest time-out of a step: how long after an execution was taken
    from its owner a request of that owner may still arrive."""
    recovery_ms_max: int | None = None
    """From the end of a fault to the next accepted submission; no bound when it is None."""
    goals_times: int | None = None
    """So many times the goals of the contract an outage may last. None on a machine without room
    for all nodes: there is no bound then, and a false verdict of death is only told."""
    timed_out_ms: int | None = None
    """On a machine that is too busy a step may time out without a fault, and is repeated then."""
    memory_growth_bytes_max: int = 128 * 2**20
    descriptors_growth_max: int = 32
    tasks_growth_max: int = 16
    disk_growth_bytes_max: int = 2**30


class Header(Record):
    """The first line: what was run, on whom, and what it must show."""

    kind: Literal["header"] = "header"
    format: Literal[2] = FORMAT
    seed: int
    commit: str
    workload: str
    nodes: tuple[str, ...] = Field(min_length=1)
    processes: dict[str, DeclaredProcess]
    bounds: Bounds
    demands: Demands = Demands()
    kinds: tuple[str, ...] = ()
    """Of faults: those that were to strike, as far as the time goes."""
    kinds_demanded: tuple[str, ...] = ()
    """Those that were asked for by name; each has to have a turn."""
    names_senders: bool = True
    """The kernel tells whose worker sends an effect; on some machines it does not."""
    parked_may_remain: bool = False
    """Nobody answers for what is in doubt or quarantined before the end of the run."""
