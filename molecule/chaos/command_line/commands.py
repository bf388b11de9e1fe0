"""The `molecule chaos` commands: inject faults into a cluster and report what held."""

import contextlib
import json
import secrets
import time
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Annotated, Any, Final

from cyclopts import App, Parameter

from molecule.chaos import fault_selection, load_process
from molecule.chaos.checks.checker import check_history
from molecule.chaos.cluster_client import Submission
from molecule.chaos.command_line import preflight, runner, target_setup
from molecule.chaos.command_line.runner import ChaosTarget
from molecule.chaos.fault_selection import Membership
from molecule.chaos.faults import DESCRIPTIONS
from molecule.chaos.history.files import FILE, read_history
from molecule.chaos.history.validation import BrokenHistory
from molecule.chaos.report.html_report import render_page
from molecule.chaos.report.report_data import EFFECT_COLUMNS, build_report_data
from molecule.chaos.run import RunOptions
from molecule.cli.client import output
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions
from molecule.cli.local.cluster_folder import HOST
from molecule.client import routes

app = App(
    name="chaos",
    help="Inject faults into a test cluster and check its guarantees. Not for production.",
)

_COLUMNS: Final = ("fault", "possible", "by", "nodes", "is", "why")
_EXIT_CODES: Final = {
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
def list_(*, lose_majority: LoseMajority = False, shared: CommonOptions = SHARED) -> None:
    """List the faults that can be injected from this machine, and why others cannot."""
    cluster_context = shared.find_context()
    local = preflight.local_cluster(cluster_context)
    capabilities = preflight.available_injectors(
        cluster_context, local, lose_majority=lose_majority
    )
    with ClusterClient(cluster_context) as cluster:
        members = Membership.from_status(_status(cluster))
    rows = [
        {
            "fault": option.kind.value,
            "possible": option.is_possible,
            "by": option.method,
            "nodes": list(option.nodes),
            "is": DESCRIPTIONS[option.kind],
            "why": option.why,
        }
        for option in fault_selection.list_availability(capabilities, members)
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
                "Process to submit as load. Its effects are not checked. Default: a built-in "
                "process that pays a recording target."
            )
        ),
    ] = "",
    environment: Annotated[str, Parameter(help="Environment in which --process is deployed.")] = "",
    input_: Annotated[
        str, Parameter(name="--input", help="JSON input for each submission of --process.")
    ] = "",
    target: Annotated[
        str,
        Parameter(
            help=(
                "HOST or HOST:PORT of this machine, on which the recording target listens and "
                "the nodes reach it. Default: loopback if the nodes run here, and otherwise no "
                "effects are checked."
            )
        ),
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
    shared: CommonOptions = SHARED,
) -> int:
    """Submit work while injecting and healing faults, then check the cluster's guarantees.

    Exits with 0 if every checked guarantee held and every fault was confirmed. Exits with 1 if a
    guarantee was violated or the run could not start. Exits with 3 if the run is inconclusive,
    because too little happened or a fault could not be confirmed.
    """
    preflight.check_minutes(minutes)
    work = _workload(process, environment, input_)
    if target and process:
        raise preflight.usage_failure(
            "--target cannot be used with --process",
            why="only the built-in process pays the recording target",
            hint="omit one of the two",
        )
    requested_target = target_setup.parse_target(target) if target else None
    cluster_context = shared.find_context()
    local = preflight.local_cluster(cluster_context)
    preflight.read_hooks(cluster_context)
    # Heal first, because an earlier run may have left the cluster unreachable.
    runner.heal_leftover_faults(cluster_context, local)
    capabilities = preflight.available_injectors(
        cluster_context, local, lose_majority=lose_majority
    )
    with ClusterClient(cluster_context) as client:
        status = _status(client)
        preflight.check_allowed(
            cluster_context,
            status,
            environment=environment,
            production=production,
            confirmed_name=cluster,
        )
        members = Membership.from_status(status)
        kinds = preflight.select_faults(faults, capabilities, members)
        chosen_seed = seed if seed is not None else secrets.randbits(32)
        if process:
            preflight.check_deployed(work, _process(client, process))
        folder = preflight.create_output_folder(out, f"chaos-{chosen_seed}")
        bank = None if process else target_setup.deploy_load(client, status, requested_target)
    if down := sorted(_down_nodes(status)):
        output.print_status(f"skipping nodes that are already down: {', '.join(down)}")
    order = RunOptions(chosen_seed, minutes, kinds, replace(work, pays=bank is not None))
    output.print_status(
        f"seed {chosen_seed}; faults {', '.join(kinds)}; writing the history to {folder}"
    )
    stage = ChaosTarget(
        cluster_context, local, capabilities, members, str(status.get("cluster", "")), bank
    )
    try:
        stopped = runner.execute_run(stage, order, folder)
    finally:
        if bank is not None:
            target_setup.remove_target(cluster_context, bank)
    return _conclude(folder, stopped, shared.output)


@app.command
def drill(
    *,
    out: Annotated[
        Path | None, Parameter(help="Folder for the drill's history. Default: drill-TIME.")
    ] = None,
    form: output.OutputOption = "table",
) -> int:
    """Rehearse a restore on a temporary cluster, and count the lost and doubled payments.

    The drill pays a recording target, takes a backup, pays more, restores the backup, releases the
    held work and resends invoices. It uses none of your clusters, settings, backups or targets. The
    exit codes are the same as for `molecule chaos run`.
    """
    folder = preflight.create_output_folder(out, time.strftime("drill-%Y%m%d-%H%M%S"))
    with contextlib.closing(target_setup.open_target(HOST, 0)) as bank:
        stopped = runner.execute_drill(bank, folder)
    return _conclude(folder, stopped, form)


@app.command
def report(
    folder: Annotated[Path, Parameter(help="Folder that contains the run's history.")],
    *,
    shared: CommonOptions = SHARED,
) -> int:
    """Write report.json and report.html into a run's FOLDER and print the result.

    The exit codes are the same as for `molecule chaos run`.
    """
    results = _load_results(folder)
    try:
        text = json.dumps(results, indent=2, ensure_ascii=False)
        (folder / "report.json").write_text(f"{text}\n", encoding="utf-8")
        (folder / "report.html").write_text(render_page(results), encoding="utf-8")
    except OSError as error:
        raise Failure(
            f"cannot write the report to {folder}", why=error.strerror or str(error)
        ) from None
    output.print_status(f"wrote {folder / 'report.json'} and {folder / 'report.html'}")
    return _show(results, shared.output)


@app.command
def heal(*, shared: CommonOptions = SHARED) -> None:
    """Heal the faults that a killed chaos run has left, and remove its recording target."""
    cluster_context = shared.find_context()
    local = preflight.local_cluster(cluster_context)
    has_healed = runner.heal_leftover_faults(cluster_context, local)
    if not target_setup.remove_leftover_target(cluster_context) and not has_healed:
        output.print_status("nothing to heal")


def _status(cluster: ClusterClient) -> Mapping[str, Any]:
    call = routes.GET_CLUSTER.request("show the cluster", query={"fresh": "true"})
    value = cluster.request(call).value
    return value if isinstance(value, dict) else {}


def _process(cluster: ClusterClient, name: str) -> Mapping[str, Any]:
    value = cluster.request(routes.GET_PROCESS.request(f"show {name}", name)).value
    return value if isinstance(value, dict) else {}


def _down_nodes(status: Mapping[str, Any]) -> set[str]:
    rows = [row for row in status.get("nodes") or () if isinstance(row, dict)]
    return {str(row.get("id")) for row in rows if row.get("up") is not True}


def _workload(process: str, environment: str, input_json: str) -> Submission:
    if not process:
        if environment or input_json:
            raise preflight.usage_failure(
                "--environment and --input require --process",
                hint="add --process, or omit these options",
            )
        return Submission(
            load_process.PROCESS, load_process.ENVIRONMENT, {"from": "molecule chaos"}
        )
    if not environment:
        raise preflight.usage_failure(
            f"--process {process} needs an environment", hint="add --environment"
        )
    try:
        value = json.loads(input_json) if input_json else None
        # Python parses values that cannot be sent: NaN, infinity and lone surrogates.
        json.dumps(value, allow_nan=False, ensure_ascii=False).encode()
    except (ValueError, RecursionError) as error:
        raise preflight.usage_failure("--input is not valid JSON", why=str(error)) from None
    return Submission(process, environment, value)


def _load_results(folder: Path) -> dict[str, Any]:
    try:
        history = read_history(folder / FILE)
    except OSError as error:
        raise preflight.usage_failure(
            f"no chaos run history found in {folder}",
            why=f"{folder / FILE}: {error.strerror}",
            hint="pass the folder that `molecule chaos run` printed",
        ) from None
    except BrokenHistory as error:
        raise preflight.usage_failure(
            f"the history in {folder} is damaged",
            why=str(error),
            hint="pass the folder that `molecule chaos run` printed, with its files unmodified",
        ) from None
    return build_report_data(history, check_history(history))


def _conclude(folder: Path, stopped: int | None, form: output.OutputFormat) -> int:
    code = _show(_load_results(folder), form)
    if stopped is not None:
        return 128 + stopped
    output.print_status(f"next: molecule chaos report {folder}")
    return code


def _show(results: dict[str, Any], form: output.OutputFormat) -> int:
    """Print the result of a run and return the matching exit code."""
    code = _EXIT_CODES[results["verdict"]]
    if form != "table":
        output.show(results, form=form)
        return code
    faults = results["faults"]
    outages = [fault["outage_ms"] for fault in faults if fault["outage_ms"] is not None]
    summary = {
        "verdict": results["verdict"],
        "seed": results["seed"],
        "faults": f"{len(faults)}, {sum(fault['confirmed'] for fault in faults)} confirmed",
        "longest_outage": f"{max(outages):,} ms" if outages else "-",
        "acknowledged": results["acknowledged"],
        "answers": results["answers"],
        "ended": results["ended"],
    }
    if results["is_drill"]:
        del summary["seed"], summary["longest_outage"]
    output.print_fields(summary)
    for rows, columns in (
        (results["guarantees"], ("guarantee", "result", "statement")),
        (results["effects"], EFFECT_COLUMNS),
    ):
        if rows:
            print()  # noqa: T201
            output.print_table(rows, columns)
    for text in results["violations"]:
        output.print_status(f"violation: {text}")
    for text in results["lacks"]:
        output.print_status(f"coverage gap: {text}")
    return code
