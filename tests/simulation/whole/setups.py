"""Derive the options of a whole-node run from its seed, and run it.

Invariant: a setup and a seed together identify exactly one run.
"""

import contextlib
import logging
import math
import random
import sys
import warnings
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from typing import Any

import structlog

from molecule.raft.model.settings import Guards
from tests.simulation.disk import RANDOM_SURVIVALS, Survival
from tests.simulation.faults import Fault
from tests.simulation.gc_control import gc_paused
from tests.simulation.network import NetworkProfile
from tests.simulation.options import Options
from tests.simulation.whole import long_loads, processes
from tests.simulation.whole.conditions import LARGE
from tests.simulation.whole.faults import KINDS, WholeKind, plans
from tests.simulation.whole.location_world import LocationWorld
from tests.simulation.whole.mutations import MUTATIONS
from tests.simulation.whole.options import WholeOptions
from tests.simulation.whole.runtime_patches import simulated_runtime
from tests.simulation.whole.scenarios import AIMS
from tests.simulation.whole.world import WholeWorld
from tests.simulation.world import Report

_ELECTION_S = 0.6
_SAFETY_MAX_S = 40.0
_DENSER_FROM = 2_400
"""Above this number of faults, small faults become more frequent and the run gets no longer."""
_SCHEDULED = 0.5
"""The share of runs that have a schedule trigger."""
_CHANGED = 0.25
"""The share of runs that have membership changes."""
_PURE = 0.5
"""The share of runs in which callers also wait for a pure process."""
_FAST = 0.5
"""The share of runs that also have processes with `fast_failover`."""
_LOAD = 0.3
"""The share of runs that also load a list in batches of two rows."""
_LONG_LOAD = 0.4
"""The share of runs that also have loads of many batches with bad rows."""
_STANDBY = 0.25
"""The share of runs that have a standby location, in place of membership changes."""
_STANDBY_SETUP_S = 4.0
"""The time without faults in which the standby joins."""
_HALF_BROKEN = 0.4
"""The share of runs in which single nodes lose their path to the target."""


def random_options(seed: int, voters: int, faults: int) -> tuple[Options, WholeOptions]:
    """Return the random options of a seed."""
    rng = random.Random(f"whole options {seed}")
    kinds: Any = tuple(kind for kind in KINDS if rng.random() < 0.4) or KINDS[:1]
    every_s = rng.choice((0.2, 0.4, 0.1, 1.0))
    small_every_s = rng.choice((0.025, 0.05)) / max(1.0, faults / _DENSER_FROM)
    sync_max_s = rng.choice((0.001, 0.002, 0.02))
    options = Options(
        voters=voters,
        # This counts only the large faults. Small faults between them make up the rest.
        faults=math.ceil(min(faults / (1 + every_s / small_every_s), _SAFETY_MAX_S / every_s)),
        kinds=kinds,
        fault_every_s=every_s,
        network=NetworkProfile(
            latency_s=rng.choice((0.0002, 0.001, 0.005)),
            jitter_s=rng.choice((0.0002, 0.002)),
            bandwidth_bytes_s=rng.choice((500_000.0, 10_000_000.0)),
            dead_after_s=rng.choice((1.0, 2.5)),
        ),
        sync_min_s=sync_max_s / 4,
        sync_max_s=sync_max_s,
        drift=rng.choice((0.0, 0.01, 0.03)),
        survivals=tuple(s for s in RANDOM_SURVIVALS if rng.random() < 0.6) or (Survival.PREFIX,),
        # A restarted process replays the log since the last snapshot. Real nodes flush as often.
        snapshot_every_s=rng.choice((0.3, 1.0, 3.0)),
        troubles_minority=rng.random() < 0.3,
    )
    names = tuple(processes.PROCESSES)
    whole = WholeOptions(
        processes=tuple(
            name for name in names if rng.random() < (0.6 if name != processes.POISON else 0.1)
        )
        or names[:1],
        clients=rng.choice((1, 2, 4)),
        pause_s=rng.choice((0.2, 0.5, 1.0)),
        input_bytes=rng.choice((10, 10, 600)),
        inline_bytes_max=rng.choice((16_384, 16_384, 300)),
        leaving_s=rng.choice((0.0, 0.02)),
        slow=rng.choice((0.0, 0.0, 0.3)),
        wall_off_s=rng.choice((0.0, 0.0, 0.5, -0.5)),
        # A separate RNG keeps recorded seeds valid.
        scheduled=random.Random(f"whole schedule {seed}").random() < _SCHEDULED,
        small_every_s=small_every_s,
    )
    return options, whole


def with_changes(seed: int, options: Options, whole: WholeOptions) -> tuple[Options, WholeOptions]:
    """Return the options with membership changes enabled for a share of the seeds."""
    rng = random.Random(f"whole members {seed}")
    if rng.random() >= _CHANGED:
        return options, whole
    changed = replace(
        options,
        spares=rng.choice((1, 2)),
        changes_every_s=rng.choice((0.3, 1.0, 3.0)),
    )
    # Large inputs are stored as documents, which a joining node may be missing.
    is_large = rng.random() < 0.5
    return changed, replace(whole, **(LARGE if is_large else {}))


def with_standby(seed: int, options: Options, whole: WholeOptions) -> tuple[Options, WholeOptions]:
    """Return the options with a standby, to which the cluster keeps moving."""
    rng = random.Random(f"whole locations {seed}")
    options = replace(options, spares=rng.choice((1, 3)), changes_every_s=0.2)
    whole = replace(whole, has_standby=True, changes=("cut", "cut", "destroy", "switchover"))
    if rng.random() < 0.25 or not whole.is_protected:
        # Without protection, the operator must stop the primary first.
        whole = replace(whole, is_protected=False, changes=("destroy", "switchover"))
    return options, whole


@dataclass(frozen=True, slots=True)
class WholeSetup:
    """A kind of whole-node run."""

    voters: int = 3
    faults: int = 120
    guard_off: str = ""
    """The name of the safety check that a mutation test disables."""
    toward: str = ""
    """The name of the scenario to favour, from `AIMS`."""
    is_control: bool = False
    """Whether to use the conditions of `guard_off` but keep the safety check enabled."""

    def command(self, seed: int) -> str:
        """Return the command that replays a seed of this setup."""
        parts = ["./dev simulate --whole", f"--seed {seed}"]
        parts += [f"--voters {self.voters}", f"--faults {self.faults}"]
        if self.guard_off:
            parts.append(f"--guard-off {self.guard_off}")
        if self.toward:
            parts.append(f"--toward {self.toward}")
        if self.is_control:
            parts.append("--control")
        return " ".join(parts)

    def run(self, seed: int, faults: tuple[Fault, ...] | None = None) -> Report:
        """Run a seed, optionally with a subset of its faults."""
        return run(seed, self, faults)[0]


@contextlib.contextmanager
def _quiet() -> Iterator[None]:
    """Silence the logs of simulated processes, and the warnings caused by killing them."""
    hook, configured = sys.unraisablehook, structlog.get_config()
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.CRITICAL))
    sys.unraisablehook = lambda _: None
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            yield
    finally:
        sys.unraisablehook = hook
        structlog.configure(**configured)


def run(
    seed: int,
    setup: WholeSetup,
    faults: tuple[Fault, ...] | None = None,
    *,
    look: Callable[[WholeWorld], Any] = lambda _: None,
) -> tuple[Report, Any]:
    """Run a seed. Return its report and the result of calling `look` on the final world."""
    options, whole = random_options(seed, setup.voters, setup.faults)
    if setup.toward:
        aim = AIMS[setup.toward]
        options, whole = replace(options, **aim.options), replace(whole, **aim.whole)
        if whole.has_standby:
            options, whole = with_standby(seed, options, whole)
    elif not setup.guard_off:
        has_standby = random.Random(f"whole standby {seed}").random() < _STANDBY
        options, whole = (with_standby if has_standby else with_changes)(seed, options, whole)
        if random.Random(f"whole pure {seed}").random() < _PURE:
            whole = replace(whole, processes=(*whole.processes, processes.PURE))
        if random.Random(f"whole fast {seed}").random() < _FAST:
            whole = replace(whole, processes=(*whole.processes, *processes.FAST))
        if random.Random(f"whole load {seed}").random() < _LOAD:
            whole = replace(whole, processes=(*whole.processes, processes.LOAD), batch_rows=2)
        # After an unprotected promotion, the operator would have to resolve each row on its own.
        if whole.is_protected and random.Random(f"whole long load {seed}").random() < _LONG_LOAD:
            rows = min(whole.batch_rows, long_loads.BATCH_ROWS)
            whole = replace(whole, processes=(*whole.processes, long_loads.NAME), batch_rows=rows)
        if random.Random(f"whole half-broken {seed}").random() < _HALF_BROKEN:
            options = replace(options, kinds=(*options.kinds, WholeKind.TARGET_CUT))
    off: AbstractContextManager[None] = contextlib.nullcontext()
    beside = off
    guards = Guards()
    if setup.guard_off:
        guard = MUTATIONS[setup.guard_off]
        options = replace(options, **guard.options, forgives=True)
        whole = replace(whole, small_every_s=0.0, **guard.whole)
        beside = guard.extra_condition()
        if not setup.is_control:
            whole = replace(whole, **guard.whole_off)
            guards = Guards(**guard.raft_guards)
            off = guard.off()
    if faults is None:
        from_s = _STANDBY_SETUP_S if whole.has_standby else 0.0
        planned = plans(seed, options, whole.small_every_s)
        faults = tuple(replace(fault, at_s=fault.at_s + from_s) for fault in planned)
    with _quiet(), gc_paused(), simulated_runtime(), beside, off:
        world = (LocationWorld if whole.has_standby else WholeWorld)(
            seed,
            options,
            whole,
            guards=guards,
            election_s=_ELECTION_S,
            faults=faults,
        )
        report = world.run()
        inspected = look(world)
        world.end()
        del world
    return report, inspected
