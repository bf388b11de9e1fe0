"""Execute one `molecule chaos` run, and heal the faults that an earlier run left behind.

Invariant: however a run ends, its faults are healed before the command returns.
"""

import asyncio
import contextlib
import signal
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from molecule import __version__
from molecule.chaos import asking, healing
from molecule.chaos.asking import Site
from molecule.chaos.faults import NotHealed
from molecule.chaos.healing import Busy, Sheet, Unhealed
from molecule.chaos.history import FILE, Recording
from molecule.chaos.means import Means, Members
from molecule.chaos.records import Header
from molecule.chaos.run import Order, Run
from molecule.cli import output
from molecule.cli.calls import Call, Cluster
from molecule.cli.context import Context
from molecule.cli.failures import Failure
from molecule.cli.local import LocalCluster
from molecule.demo.interrupts import Interrupts

ENVIRONMENT: Final = "molecule-chaos"
PROCESS: Final = "molecule-chaos"
_FILES: Final = {
    f"processes/{PROCESS}.yaml": (
        f"molecule: 1\nprocess: {PROCESS}\ntrigger: {{type: manual}}\n"
        "steps:\n  - {id: answer, type: map, to: {asked: $}}\n"
    ),
    f"environments/{ENVIRONMENT}.yaml": f"environment: {ENVIRONMENT}\n",
}


@dataclass(frozen=True, slots=True)
class Stage:
    """The cluster under test and the methods available for injecting faults into it."""

    context: Context
    local: LocalCluster | None
    means: Means
    members: Members
    cluster: str


def deploy(cluster: Cluster) -> None:
    """Deploy the built-in load process to its own environment."""
    cluster.ask(
        Call(
            f"deploy the process {PROCESS}",
            "POST",
            "/api/v1/apply",
            query={"environment": ENVIRONMENT},
            body={"files": _FILES},
        )
    )


def play(stage: Stage, order: Order, folder: Path) -> int | None:
    """Execute a run, and return the number of the signal that interrupted it, if any."""
    interrupts = Interrupts(lambda: _say("stopping; healing active faults first"))

    async def played(recording: Recording, sheet: Sheet) -> None:
        with interrupts.cancelling():
            async with asking.client(stage.context) as http:
                site = Site(stage.context.urls, http)
                one = Run(
                    order,
                    site=site,
                    local=stage.local,
                    means=stage.means,
                    recording=recording,
                    sheet=sheet,
                    say=_say,
                )
                await one.play(stage.members.nodes)

    try:
        with (
            Sheet(healing.place(stage.context.source)) as sheet,
            (folder / FILE).open("x", encoding="utf-8") as file,
        ):
            recording = Recording(file)
            _declare(recording, order, stage)
            try:
                asyncio.run(played(recording, sheet))
            except (asyncio.CancelledError, KeyboardInterrupt):
                recording.close(interrupted=True)
                return int(interrupts.first or signal.SIGINT)
            recording.close(interrupted=False)
    except Busy as error:
        raise Failure(
            "cannot start the run", why=str(error), then="wait for the other run to finish"
        ) from None
    except OSError as error:
        raise _unwritable(folder, error) from None
    except ExceptionGroup as errors:
        # Raised by the client tasks when the disk is full. All faults are healed by now.
        found, others = errors.split(OSError)
        if found is None or others is not None:
            raise
        raise _unwritable(folder, *found.exceptions) from None
    finally:
        if healing.place(stage.context.source).exists():
            _say("some faults are not healed yet; try again with: molecule chaos heal")
    return None


def _say(text: str) -> None:
    """Print a status message, ignoring errors so that a closed terminal cannot abort healing."""
    with contextlib.suppress(OSError):
        output.talk(text)


def _unwritable(folder: Path, *errors: BaseException) -> Failure:
    return Failure(
        f"cannot write the history in {folder}", why="; ".join(str(error) for error in errors)
    )


def _declare(recording: Recording, order: Order, stage: Stage) -> None:
    recording.add(
        Header,
        seed=order.seed,
        software=__version__,
        cluster=stage.cluster,
        nodes=stage.members.nodes,
        voters=stage.members.voters,
        process=order.work.process,
        environment=order.work.environment,
        minutes=order.minutes,
        faults=tuple(kind.value for kind in order.kinds),
    )


def heal_left(asked: Context, local: LocalCluster | None) -> bool:
    """Heal the faults that an earlier run left behind, and return whether there were any."""
    path = healing.place(asked.source)
    try:
        if healing.left(path) is None:
            return False
        with healing.alone(path):
            # Check again under the lock: another process may have healed them and started a run.
            faults = healing.left(path)
            if faults is not None:
                _heal_each(asked, local, faults, path)
            return bool(faults)
    except Busy as error:
        raise Failure(
            "another run is in progress, or the faults of an earlier run cannot be healed",
            why=str(error),
            then=f"wait for the run to finish; if none is running, inspect {path} and remove it",
        ) from None


def _heal_each(
    asked: Context, local: LocalCluster | None, faults: tuple[Unhealed, ...], path: Path
) -> None:
    left: list[str] = []
    try:
        asyncio.run(_heal_all(asked, local, faults))
    except* NotHealed as errors:
        left += map(str, errors.exceptions)
    if left:
        raise Failure(
            "cannot heal the faults left by an earlier run",
            why="\n".join(left),
            then=f"repair the nodes manually, then remove {path}",
        )
    path.unlink(missing_ok=True)


async def _heal_all(
    asked: Context, local: LocalCluster | None, faults: tuple[Unhealed, ...]
) -> None:
    failed = []
    async with asking.client(asked) as http:
        site = Site(asked.urls, http)
        for fault in faults:
            named = f"{fault.kind} at {' '.join(fault.nodes)}"
            try:
                await healing.heal(fault, site, local)
                output.talk(f"healed: {named}, left by an earlier run")
            except NotHealed as error:
                failed.append(NotHealed(f"{named}: {error}"))
    if failed:
        raise ExceptionGroup("left by an earlier run", failed)
