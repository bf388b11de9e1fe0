"""The `molecule chaos` commands: inject faults into a cluster and report what held."""

import json
import secrets
from pathlib import Path
from typing import Annotated, Any, Final

from cyclopts import App, Parameter

from molecule.chaos import means
from molecule.chaos.asking import Work
from molecule.chaos.faults import ABOUT
from molecule.chaos.figures import figures
from molecule.chaos.history import FILE, BrokenHistory, History
from molecule.chaos.means import Members
from molecule.chaos.page import page
from molecule.chaos.run import Order
from molecule.cli import chaos_guard, chaos_play, context, output
from molecule.cli.calls import Call, Cluster
from molecule.cli.chaos_play import Stage
from molecule.cli.failures import ExitCode, Failure
from molecule.cli.options import SHARED, Shared

app = App(
    name="chaos",
    help="Inject faults into a test cluster and check its guarantees. Not for production.",
)

_COLUMNS: Final = ("fault", "possible", "by", "nodes", "is", "why")
_CODES: Final = {
    "kept": ExitCode.DONE,
    "broken": ExitCode.FAILED,
    "proves nothing": ExitCode.OUTCOME_UNKNOWN,
}

LoseMajority = Annotated[
    bool,
    Parameter(
        help="Also allow faults that take down more voters at once than the cluster can tolerate."
    ),
]


@app.command(name="list")
def list_(*, lose_majority: LoseMajority = False, shared: Shared = SHARED) -> None:
    """List the faults that can be injected from this machine, and why others cannot."""
    asked = context.find(shared.context, start=Path.cwd())
    local = chaos_guard.local_cluster(asked)
    found = chaos_guard.here(asked, local, lose_majority=lose_majority)
    with Cluster(asked) as cluster:
        members = Members.told(_status(cluster))
    rows = [
        {
            "fault": option.kind.value,
            "possible": option.is_possible,
            "by": option.by,
            "nodes": list(option.nodes),
            "is": ABOUT[option.kind],
            "why": option.why,
        }
        for option in means.options(found, members)
    ]
    output.show({"items": rows}, form=shared.output, columns=_COLUMNS)


@app.command
def run(
    *,
    minutes: Annotated[
        float,
        Parameter(
            help=(
                "How long to inject faults, in minutes. Each kind is injected at least once. "
                "Default: 5."
            )
        ),
    ] = 5.0,
    seed: Annotated[
        int | None,
        Parameter(
            help=(
                "Random seed. The same seed repeats the same order of faults. Default: a new seed."
            )
        ),
    ] = None,
    faults: Annotated[
        str,
        Parameter(
            help=(
                "Kinds of fault to inject (comma-separated), such as `kill,freeze`. Default: all "
                "that `molecule chaos list` shows as possible."
            )
        ),
    ] = "",
    out: Annotated[
        Path | None, Parameter(help="Folder for the run's history. Default: chaos-SEED.")
    ] = None,
    process: Annotated[
        str,
        Parameter(
            help=(
                "Process to submit as load. Default: a built-in process, which is deployed for "
                "the run."
            )
        ),
    ] = "",
    environment: Annotated[str, Parameter(help="Environment in which --process is deployed.")] = "",
    input_: Annotated[
        str, Parameter(name="--input", help="JSON input for each submission of --process.")
    ] = "",
    lose_majority: LoseMajority = False,
    production: Annotated[
        bool, Parameter(help="Allow the run on a production cluster. Requires --cluster.")
    ] = False,
    cluster: Annotated[
        str,
        Parameter(
            help="Name of the cluster, as confirmation. The run is rejected if it does not match."
        ),
    ] = "",
    shared: Shared = SHARED,
) -> int:
    """Submit work while injecting and healing faults, then check the cluster's guarantees.

    Exits with 0 if every guarantee held and every fault was confirmed. Exits with 1 if a guarantee
    was violated or the run could not start. Exits with 3 if the run is inconclusive, because too
    little happened or a fault could not be confirmed.
    """
    chaos_guard.minutes(minutes)
    work = _work(process, environment, input_)
    asked = context.find(shared.context, start=Path.cwd())
    local = chaos_guard.local_cluster(asked)
    chaos_guard.read_hooks(asked)
    # Heal first, because an earlier run may have left the cluster unreachable.
    chaos_play.heal_left(asked, local)
    found = chaos_guard.here(asked, local, lose_majority=lose_majority)
    with Cluster(asked) as there:
        status = _status(there)
        chaos_guard.allowed(
            asked, status, environment=environment, production=production, named=cluster
        )
        members = Members.told(status)
        kinds = chaos_guard.chosen(faults, found, members)
        chosen_seed = seed if seed is not None else secrets.randbits(32)
        if process:
            chaos_guard.deployed(work, _process(there, process))
        folder = chaos_guard.fresh_folder(out, chosen_seed)
        if not process:
            chaos_play.deploy(there)
    if down := sorted(_down(status)):
        output.talk(f"skipping nodes that are already down: {', '.join(down)}")
    order = Order(chosen_seed, minutes, kinds, work)
    output.talk(f"seed {chosen_seed}; faults {', '.join(kinds)}; writing the history to {folder}")
    stage = Stage(asked, local, found, members, str(status.get("cluster", "")))
    stopped = chaos_play.play(stage, order, folder)
    code = _show(_figures(folder), shared)
    if stopped is not None:
        return 128 + stopped
    output.talk(f"next: molecule chaos report {folder}")
    return code


@app.command
def report(
    folder: Annotated[Path, Parameter(help="Folder that contains the run's history.")],
    *,
    shared: Shared = SHARED,
) -> int:
    """Write report.json and report.html into a run's FOLDER and print the result.

    The exit codes are the same as for `molecule chaos run`.
    """
    told = _figures(folder)
    try:
        text = json.dumps(told, indent=2, ensure_ascii=False)
        (folder / "report.json").write_text(f"{text}\n", encoding="utf-8")
        (folder / "report.html").write_text(page(told), encoding="utf-8")
    except OSError as error:
        raise Failure(
            f"cannot write the report to {folder}", why=error.strerror or str(error)
        ) from None
    output.talk(f"wrote {folder / 'report.json'} and {folder / 'report.html'}")
    return _show(told, shared)


@app.command
def heal(*, shared: Shared = SHARED) -> None:
    """Heal the faults left behind by a chaos run that was killed."""
    asked = context.find(shared.context, start=Path.cwd())
    if not chaos_play.heal_left(asked, chaos_guard.local_cluster(asked)):
        output.talk("nothing to heal")


def _status(cluster: Cluster) -> dict[str, Any]:
    call = Call("show the cluster", "GET", "/api/v1/cluster", query={"fresh": "true"})
    value = cluster.ask(call).value
    return value if isinstance(value, dict) else {}


def _process(cluster: Cluster, name: str) -> dict[str, Any]:
    value = cluster.ask(Call(f"show {name}", "GET", f"/api/v1/processes/{name}")).value
    return value if isinstance(value, dict) else {}


def _down(status: dict[str, Any]) -> set[str]:
    rows = [row for row in status.get("nodes") or () if isinstance(row, dict)]
    return {str(row.get("id")) for row in rows if row.get("up") is not True}


def _work(process: str, environment: str, given: str) -> Work:
    if not process:
        if environment or given:
            raise chaos_guard.refused(
                "--environment and --input require --process",
                then="add --process, or omit these options",
            )
        return Work(chaos_play.PROCESS, chaos_play.ENVIRONMENT, {"from": "molecule chaos"})
    if not environment:
        raise chaos_guard.refused(
            f"--process {process} needs an environment", then="add --environment"
        )
    try:
        value = json.loads(given) if given else None
        # Python parses values that cannot be sent: NaN, infinity and lone surrogates.
        json.dumps(value, allow_nan=False, ensure_ascii=False).encode()
    except (ValueError, RecursionError) as error:
        raise chaos_guard.refused("--input is not valid JSON", why=str(error)) from None
    return Work(process, environment, value)


def _figures(folder: Path) -> dict[str, Any]:
    try:
        return figures(History.read(folder / FILE))
    except OSError as error:
        raise chaos_guard.refused(
            f"no chaos run history found in {folder}",
            why=f"{folder / FILE}: {error.strerror}",
            then="pass the folder that `molecule chaos run` printed",
        ) from None
    except BrokenHistory as error:
        raise chaos_guard.refused(
            f"the history in {folder} is damaged",
            why=str(error),
            then="pass the folder that `molecule chaos run` printed, with its files unmodified",
        ) from None


def _show(told: dict[str, Any], shared: Shared) -> int:
    """Print the result of a run and return the matching exit code."""
    code = _CODES[told["verdict"]]
    if shared.output != "table":
        output.show(told, form=shared.output)
        return code
    faults = told["faults"]
    outages = [fault["outage_ms"] for fault in faults]
    summary = {
        "verdict": told["verdict"],
        "seed": told["seed"],
        "faults": f"{len(faults)}, {sum(fault['confirmed'] for fault in faults)} confirmed",
        "longest_outage": f"{max(outages):,} ms" if outages else "-",
        "acknowledged": told["acknowledged"],
        "answers": told["answers"],
        "ended": told["ended"],
    }
    output.facts(summary)
    for text in told["violations"]:
        output.talk(f"violation: {text}")
    for text in told["lacks"]:
        output.talk(f"coverage gap: {text}")
    return code
