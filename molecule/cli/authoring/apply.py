"""The `molecule apply` command: deploy a process repository to one environment."""

from dataclasses import replace
from pathlib import Path
from typing import Annotated, Any, Final

from cyclopts import Parameter

from molecule.cli.authoring import guarantee_output, plan_output, required_tests, undeploy
from molecule.cli.authoring.conflict_options import UNSETTLED, ConflictOptions
from molecule.cli.client import output, repository_files
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, AcceptReplay, CommonOptions, confirm, non_empty
from molecule.client import routes

_FOLDERS: Final = ("processes", "connections", "connectors", "tables", "functions", "schemas")
_COLUMNS: Final = ("process", "version", "trigger")
_SITES_NAMED_MAX: Final = 3


def apply(
    *,
    file: Annotated[
        Path,
        Parameter(
            name=["--file", "-f"],
            help=(
                "Repository folder, containing processes/ and environments/, and optionally "
                "connections/, connectors/, tables/ and functions/."
            ),
        ),
    ],
    environment: Annotated[
        str, Parameter(help="Environment to deploy to, defined by a file in environments/.")
    ],
    plan: Annotated[
        bool,
        Parameter(
            help=(
                "Show what would change, which systems would be affected and what is "
                "missing, without deploying. Exits with 4 if there are changes, and 0 if "
                "there are none."
            )
        ),
    ] = False,
    settings_only: Annotated[
        bool,
        Parameter(
            help=(
                "Deploy only the environment's values, addresses and trigger settings. Every "
                "process stays on its current version."
            )
        ),
    ] = False,
    prune: Annotated[
        bool,
        Parameter(help="Also delete the environment's processes that are not in the folder."),
    ] = False,
    refuse_drift: Annotated[
        bool,
        Parameter(
            help=(
                "Deploy nothing if the files lack a change made in the console. By "
                "default, such a change is kept and reported."
            )
        ),
    ] = False,
    remove_needed: Annotated[
        bool,
        Parameter(
            help=(
                "Remove the connections, routes and values that the folder lacks, even if a "
                "process outside it needs them."
            )
        ),
    ] = False,
    conflicts: ConflictOptions = UNSETTLED,
    accept_replay: AcceptReplay = "",
    yes: Annotated[bool, Parameter(help="Skip the confirmation prompt of --prune.")] = False,
    shared: CommonOptions = SHARED,
) -> int:
    """Deploy the processes in a folder to one environment."""
    files = collect_files(file, environment)
    route = routes.PLAN_APPLY if plan else routes.APPLY
    call = route.request(
        f"{'plan to ' if plan else ''}apply {file} to {environment}",
        query=non_empty(
            environment=environment,
            settings_only="true" * settings_only,
            prune="true" * prune,
            refuse_drift="true" * refuse_drift,
        ),
        body={
            "files": files,
            **conflicts.body(),
            **non_empty(accept_replay=accept_replay),
            **({"remove_needed": True} if remove_needed else {}),
        },
    )
    with shared.cluster() as cluster:
        if prune and not plan:
            plan_call = replace(call, path=routes.PLAN_APPLY.path())
            deleted = required_tests.deploy(cluster, plan_call, file)["deleted"]
            if deleted:
                output.print_status(undeploy.describe(deleted))
                names = ", ".join(entry["process"] for entry in deleted)
                confirm(f"Delete {names} from {environment}?", assume_yes=yes)
        try:
            send = (
                required_tests.deploy if plan or settings_only else required_tests.deploy_and_save
            )
            result = send(cluster, call, file)
        except Failure as failure:
            if failure.problem and failure.code is ExitCode.OUTCOME_UNKNOWN:
                failure.then = (
                    "retry the command; changes that were already applied are not repeated"
                )
            raise
    if plan:
        return plan_output.show(result, form=shared.output)
    plan_output.print_grants(result)
    for warning in result.get("warnings", ()):
        output.print_status(f"warning: {warning}")
    for entry in result.get("deleted", ()):
        output.print_status(f"deleted {entry['process']} from {environment}")
    if settings_only:
        output.print_status(
            f"updated the settings of {environment}; every process stays on its current version"
        )
    if shared.output != "table":
        output.show(result, form=shared.output)
    elif result["processes"] or not settings_only:
        rows = [{**entry, "trigger": _trigger_state(entry)} for entry in result["processes"]]
        output.print_table(rows, _COLUMNS)
        for line in guarantee_output.of_deployment(result["processes"]):
            output.print_status(line)
    _warn_disabled_triggers(result, environment)
    if drift := result.get("drift"):
        output.print_status(
            f"DRIFT: replaced {output.pluralize(len(drift), 'change')} made in the console; the "
            "warnings above say how to restore each"
        )
    announce_rollout(result)
    return ExitCode.DONE


def announce_rollout(result: dict[str, Any]) -> None:
    """Print how to follow a change, if it is now being rolled out to sites."""
    if result.get("rolls_out"):
        output.print_status(
            "the change is rolling out to sites; to follow it, run "
            f"`molecule site rollout {result['environment']} --wait`"
        )


def _trigger_state(process: dict[str, Any]) -> str:
    if not process["has_trigger"]:
        return "none"
    if process["trigger_on"]:
        return "on"
    sites = process.get("on_at_sites", ())
    if len(sites) > _SITES_NAMED_MAX:
        return f"on at {len(sites)} sites"
    return f"on at {', '.join(sites)}" if sites else "off"


def _warn_disabled_triggers(result: dict[str, Any], environment: str) -> None:
    """Warn about disabled triggers, which are easily mistaken for a broken process."""
    off = [entry["process"] for entry in result["processes"] if _trigger_state(entry) == "off"]
    if off:
        switches = ", ".join(f"{name}: on" for name in off)
        output.print_status(
            f"{output.pluralize(len(off), 'trigger')} off, so no executions start "
            f"automatically; to enable, add this to environments/{environment}.yaml: "
            f"triggers: {{{switches}}}"
        )


def collect_files(folder: Path, environment: str) -> dict[str, Any]:
    """Return the files to deploy to an environment, keyed by their path relative to `folder`."""
    settings = [
        path
        for ending in (".yaml", ".yml")
        if (path := folder / "environments" / f"{environment}{ending}").is_file()
    ]
    if not folder.is_dir():
        raise Failure(
            f"{folder} is not a folder",
            hint="pass the folder that contains processes/ and environments/",
            code=ExitCode.WRONG_USAGE,
        )
    if not settings:
        available = sorted(path.stem for path in folder.glob("environments/*.y*ml"))
        raise Failure(
            f"{folder} has no environment {environment}",
            why=f"environments/ contains: {', '.join(available) or 'nothing'}",
            hint=f"create {folder / 'environments' / environment}.yaml",
            code=ExitCode.WRONG_USAGE,
        )
    paths = settings + [
        path for name in _FOLDERS for path in repository_files.files_under(folder, name)
    ]
    return repository_files.encode(folder, paths)
