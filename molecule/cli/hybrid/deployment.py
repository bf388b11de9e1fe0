"""The `molecule site` commands that attach environments to sites and follow their rollouts."""

import time
from dataclasses import replace
from typing import Annotated, Any, Final, Literal

from cyclopts import Parameter

from molecule.cli.access.environment import EnvironmentName
from molecule.cli.client import options, output, polling
from molecule.cli.client.api_client import ApiRequest, ClusterClient
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions
from molecule.cli.commands.site_holds import print_holds
from molecule.cli.hybrid import fleet_plans
from molecule.cli.hybrid.enrolment import parse_labels, send
from molecule.client import routes
from molecule.model.hybrid.deployment import REFUSALS_WITHOUT_STATUS

_POLL_S: Final = 0.3
_LISTED_MAX: Final = 5
_COLUMNS: Final = ("site", "stage", "state", "process", "desired", "actual", "failures", "age_ms")
_CREDENTIAL_COLUMNS: Final = ("site", "credential", "state", "only_this_site")


def _repeated(description: str) -> Parameter:
    return Parameter(help=f"{description} Can be repeated.", negative=())


def attach(
    environment: EnvironmentName,
    *,
    site: Annotated[tuple[str, ...], _repeated("Name of a site, or `hub`.")] = (),
    label: Annotated[
        tuple[str, ...], _repeated("KEY=VALUE. Attaches the sites that have all of these labels.")
    ] = (),
    stage: Annotated[
        tuple[str, ...],
        _repeated(
            "Site names or KEY=VALUE labels, separated by commas, that get changes before the "
            "remaining sites."
        ),
    ] = (),
    soak: Annotated[
        str, Parameter(help="How long a stage runs before the next one starts. Default: 5m.")
    ] = "5m",
    max_failures: Annotated[
        int, Parameter(help="Failed executions that a stage may have without halting. Default: 0.")
    ] = 0,
    add: Annotated[
        bool,
        Parameter(
            help="Attach each --site in addition to the clusters that run it now.", negative=()
        ),
    ] = False,
    plan: fleet_plans.Plan = False,
    yes: fleet_plans.Yes = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Deploy an environment of this hub to sites. Without --add, this replaces its attachment."""
    body: dict[str, Any] = {
        "sites": list(site),
        "labels": parse_labels(label),
        "stages": list(stage),
        "soak_ms": options.parse_duration_ms(soak, "--soak"),
        "failures_max": max_failures,
    }
    if add:
        if not site or label or stage or (soak, max_failures) != ("5m", 0):
            raise Failure(
                "--add takes only --site, and keeps the rest of the attachment",
                hint="to change labels or stages, give the whole attachment without --add",
                code=ExitCode.WRONG_USAGE,
            )
        body = {"sites": list(site)}
    planned = routes.PLAN_ATTACHMENT.request(
        f"plan attaching {environment}",
        environment,
        body=body | {"mode": "add" if add else "replace"},
    )
    if plan:
        fleet_plans.show(planned, shared)
        return
    was_shown = fleet_plans.confirm(planned, f"Attach {environment}?", shared, assume_yes=yes)
    route = routes.EXTEND_ATTACHMENT if add else routes.ATTACH_SITES
    if result := send(route.request(f"attach {environment}", environment, body=body), shared):
        fleet_plans.report(result, was_shown=was_shown)
        for warning in result["warnings"]:
            output.print_status(f"warning: {warning}")
        hub = "also runs" if result["runs_on_hub"] else "does not run"
        sites = ", ".join(result["sites"]) or "no site yet"
        print(f"{environment} is attached to {sites}, and {hub} on the hub")


def detach(
    environment: EnvironmentName,
    *,
    plan: fleet_plans.Plan = False,
    yes: fleet_plans.Yes = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Stop deploying an environment to sites. Its processes keep running there."""
    planned = routes.PLAN_ATTACHMENT.request(
        f"plan detaching {environment}", environment, body={"mode": "detach"}
    )
    if plan:
        fleet_plans.show(planned, shared)
        return
    question = f"Stop managing {environment} at its sites?"
    was_shown = fleet_plans.confirm(
        planned, question, shared, assume_yes=yes, asks_without_plan=True
    )
    call = routes.DETACH_SITES.request(f"detach {environment}", environment)
    if result := send(call, shared):
        if "plan" in result:
            fleet_plans.report(result, was_shown=was_shown)
        print(f"detached {environment}")
        if result["sites"]:
            print(f"its processes keep running as local ones at {', '.join(result['sites'])}")
        if not result["runs_on_hub"]:
            print(f"to run it on the hub: molecule site attach {environment} --site hub")


def forget(
    name: Annotated[str, Parameter(help="Name of the dropped site.")],
    *,
    environment: Annotated[str, Parameter(help="Environment that the site has left.")],
    pause: Annotated[
        bool, Parameter(help="First pause the site's processes and their triggers.", negative=())
    ] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Stop showing a dropped site. Without --pause, its processes keep running."""
    if pause:
        read = routes.GET_ROLLOUT.request(f"show the rollout of {environment}", environment)
        dropped = (each for each in shared.request(read).get("dropped", ()) if each["site"] == name)
        for process in (process for each in dropped for process in each["processes"]):
            _pause_at(name, environment, process, shared)
    call = routes.FORGET_DROPPED_SITE.request(f"forget {name}", environment, name)
    if result := send(call, shared):
        state = "are paused" if pause else "keep running"
        print(f"forgot {name}; {', '.join(result['processes'])} {state} there")


def _pause_at(site: str, environment: str, process: str, shared: CommonOptions) -> None:
    at_site, what = replace(shared, site=site), f"pause {process} at {site}"
    reason = {"reason": "the site was dropped at its hub"}
    body = {"environment": environment, **reason}
    # The trigger of a paused process keeps reading. It would queue all the input that another
    # cluster now processes, and a later resume would repeat it.
    try:
        at_site.request(routes.PAUSE_TRIGGER.request(what, environment, process, body=reason))
    except Failure as failure:
        if failure.problem != "conflict":  # The process has no trigger.
            raise
    at_site.request(routes.PAUSE_PROCESS.request(what, process, body=body))


def rollout(
    environment: EnvironmentName,
    *,
    wait: Annotated[
        bool, Parameter(help="Follow the rollout until it is complete. Exits with 1 if it halts.")
    ] = False,
    timeout: Annotated[str, Parameter(help="Longest time for --wait. Default: 1h.")] = "1h",
    resume: Annotated[
        bool,
        Parameter(
            help="Start the next stage despite a halt, a soak time or an offline site, and retry "
            "refused deployments."
        ),
    ] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Show the desired and the actual versions at each site of an environment."""
    within_s = options.parse_duration_ms(timeout, "--timeout") / 1000
    read = routes.GET_ROLLOUT.request(f"show the rollout of {environment}", environment)
    resume_call = routes.RESUME_ROLLOUT.request(f"resume the rollout of {environment}", environment)
    with shared.cluster() as cluster:
        view = cluster.request(resume_call if resume else read).value
        if wait:
            view = _follow(cluster, read, view, within_s)
    if shared.output == "table":
        _print_rollout(view)
    else:
        output.show(view, form=shared.output)
    if wait and view["state"] != "complete":
        raise _unfinished(view, timeout)


def start(
    name: Annotated[str, Parameter(help="Name of the site, or `hub`.")],
    *,
    environment: Annotated[str, Parameter(help="Environment of the triggers.")],
    from_: Annotated[
        Literal["now", "beginning"],
        Parameter(
            name="--from",
            help="now: skip the rows that a watched source already has. beginning: process all "
            "of them, including those that the former cluster has processed.",
        ),
    ],
    process: Annotated[str, Parameter(help="Start only this process's trigger.")] = "",
    yes: Annotated[
        bool, Parameter(help="Do not ask if a former site may still run a moved trigger.")
    ] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Start the triggers that are held because they have moved, or their site was replaced."""
    body = {"site": name, "start": from_, "process": process}
    planned = routes.PLAN_SITE_START.request(f"plan the start at {name}", environment, body=body)
    question = f"Start the triggers at {name} anyway?"
    was_shown = fleet_plans.confirm(planned, question, shared, assume_yes=yes)
    call = routes.START_SITE.request(f"start the triggers of {name}", environment, body=body)
    result = shared.request(call)
    for warning in () if was_shown else result.get("warnings", ()):
        output.print_status(f"warning: {output.escape_control_characters(warning)}")
    if shared.output != "table":
        output.show(result, form=shared.output)
    elif result["started"]:
        started = output.escape_control_characters(", ".join(result["started"]))
        print(f"started {started} at {name} from {'now' if from_ == 'now' else 'the beginning'}")
    if refused := result["refused"]:
        raise Failure(
            f"{name} still holds {output.pluralize(len(refused), 'trigger')}",
            why="\n".join(output.escape_control_characters(each["reason"]) for each in refused),
        )


def _follow(cluster: ClusterClient, read: ApiRequest, view: Any, within_s: float) -> Any:
    end_s, last = time.monotonic() + within_s, ""
    while view["state"] in ("rolling_out", "soaking") and time.monotonic() < end_s:
        errors = [f"{site['site']}: {site['error']}" for site in view["sites"] if site["error"]]
        if (line := "\n".join([_summary(view), *errors[:_LISTED_MAX]])) != last:
            output.print_status(last := line)
        polling.pause(_POLL_S)
        view = cluster.request(read).value
    return view


def _summary(view: Any) -> str:
    sites, stage = view["sites"], f"stage {view['stage']} of {view['stages']}"
    deployed = sum(site["state"] == "deployed" for site in sites)
    count = f"{deployed} of {output.pluralize(len(sites), 'site')} deployed"
    lacking = sum(any(one["state"] == "missing" for one in site["credentials"]) for site in sites)
    if lacking:
        count += f", but a credential is missing at {output.pluralize(lacking, 'site')}"
    match view["state"]:
        case "empty" if not sites and view.get("dropped"):
            return "no site is attached"
        case "empty":
            return "nothing has been applied yet" if sites else "no site matches the attachment"
        case "complete":
            return f"complete: {count}"
        case "halted":
            is_refusal = view["halt"]["cause"] == "refused"
            cause = "refused the deployment" if is_refusal else "had failed executions"
            return f"halted in {stage}, because {view['halt']['site']} {cause}: {count}"
        case "soaking":
            stage += f" soaks until {output.format_timestamp(view['soak_ends_at_ms'])}"
    offline = [s["site"] for s in sites if not s["connected"] and s["stage"] <= view["stage"]]
    names = ", ".join(offline[:_LISTED_MAX]) + (" and more" if offline[_LISTED_MAX:] else "")
    return f"{stage}: {count}" + (f"; offline: {names}" if offline else "")


def _process_rows(site: Any) -> list[Any]:
    """Return a site's processes, or one row for a site that has none."""
    rows = site["processes"]
    if site.get("error_code") in REFUSALS_WITHOUT_STATUS:
        rows = [{**each, "actual": "unknown"} for each in rows]
    return list(rows) or [{"failures": site["failures"]}]


def _print_rollout(view: Any) -> None:
    print(_summary(view))
    sites, length = view["sites"], output.SHORT_VERSION_LENGTH
    rows = [
        {
            **site,
            **each,
            **{key: each.get(key, "")[:length] for key in ("desired", "actual")},
        }
        for site in sites
        for each in _process_rows(site)
    ]
    if rows:
        output.print_table(rows, _COLUMNS)
    credentials = [{**each, "site": site["site"]} for site in sites for each in site["credentials"]]
    if credentials:
        print()
        output.print_table(credentials, _CREDENTIAL_COLUMNS)
    if held := [site for site in sites if site.get("differences")]:
        print()
        print_holds([{**site, "environment": view["environment"]} for site in held])
    errors = (
        f"{each['site']}: {each['error']}" for each in (*sites, *credentials) if each["error"]
    )
    for error in dict.fromkeys(errors):
        print(f"\n{output.escape_control_characters(error)}")
    own = [f"{site['site']}: {warning}" for site in sites for warning in site["warnings"]]
    # A site reports a missing credential itself, in the words of the hub's warning.
    reported = {warning for site in sites for warning in site["warnings"]}
    shared = [one for one in view.get("warnings", ()) if one.partition(": ")[2] not in reported]
    for warning in (*own, *shared):
        output.print_status(f"warning: {output.escape_control_characters(warning)}")
    scope = f"--environment {view['environment']}"
    if held := view.get("held_on_hub"):
        print(
            f"\nhub: the triggers of {', '.join(held)} may repeat the work of a site, so they "
            f"are held; run `molecule site start hub {scope} --from now` (or `beginning`)"
        )
    for each in view.get("dropped", ()):
        print(
            f"\n{each['site']}: dropped, but still has {', '.join(each['processes'])}; to stop "
            f"that work, run `molecule site forget {each['site']} {scope} --pause`"
        )


def _unfinished(view: Any, timeout: str) -> Failure:
    environment = view["environment"]
    if view["state"] == "empty":
        return Failure(f"there is no rollout of {environment} to wait for", why=_summary(view))
    if view["state"] != "halted":
        return Failure(
            f"the rollout of {environment} did not complete within {timeout}",
            hint="it continues at the hub; run this command again to keep following it",
        )
    return Failure(
        f"the rollout of {environment} is halted",
        hint=(
            "fix the cause and apply again, run `molecule process rollback`, or continue with "
            f"`molecule site rollout {environment} --resume`"
        ),
    )
