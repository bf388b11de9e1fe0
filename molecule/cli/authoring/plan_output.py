"""Print the result of `apply --plan`: the changes, their effects, and anything missing."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from molecule.cli.authoring import guarantee_output, undeploy
from molecule.cli.client import output
from molecule.cli.client.failures import ExitCode

_PROCESS_COLUMNS: Final = ("process", "change", "version", "was", "trigger", "listener")
_EFFECT_COLUMNS: Final = ("process", "step", "type", "effect", "connection", "address")
_DESTINATION_COLUMNS: Final = ("process", "setting", "destination", "change")
_CONFLICTS: Final = "conflicts (apply needs --on-conflict, or --mine ID or --theirs ID for each)"


def show(plan: Mapping[str, Any], *, form: output.OutputFormat) -> int:
    """Print a plan and return an exit code that indicates whether anything would change."""
    if form == "table":
        _print_plan(plan)
    else:
        output.show(plan, form=form)
    return ExitCode.DIFFERENT if plan["changes"] else ExitCode.DONE


def print_grants(result: Mapping[str, Any], verb: str = "granted") -> None:
    """Print the new grants of a deployment. A place that others have too gets a warning."""
    for grant in result.get("granted", ()):
        line = f"{verb} {result['environment']} the {grant['place']}"
        if others := ", ".join(grant["shared_with"]):
            line = f"warning: {line}, which is also granted to {others}"
        output.print_status(line)


def _print_plan(plan: Mapping[str, Any]) -> None:
    environment, processes = plan["environment"], plan["processes"]
    output.print_table([_row(entry) for entry in processes], _PROCESS_COLUMNS)
    if plan["settings"]:
        print(f"\nsettings of {environment}:")
        for entry in plan["settings"]:
            print(f"  {entry['name']}: {_value(entry['was'])} -> {_value(entry['becomes'])}")
    if plan.get("affected"):
        print("\naffected processes:")
        for entry in plan["affected"]:
            line = f"  {entry['kind']} {entry['name']}: {entry['process']} {entry['consequence']}"
            print(output.escape_control_characters(line))
    changed = [entry for entry in processes if entry["change"] != "unchanged"]
    touched = [
        {"process": entry["process"], **step} for entry in changed for step in entry["effects"]
    ]
    if touched:
        print("\nsteps with effects:")
        output.print_table(touched, _EFFECT_COLUMNS)
    if consumers := [entry for entry in changed if entry.get("batching")]:
        print("\nmessage batches:")
        for entry in consumers:
            print(output.escape_control_characters(f"  {entry['process']}: {entry['batching']}"))
    for line in guarantee_output.of_deployment(processes):
        print(line)
    print_destinations(plan.get("destinations", ()))
    _print_sites(plan.get("sites", ()))
    print_placement_advice(plan.get("placement", ()))
    missing = [(entry["process"], text) for entry in processes for text in entry["missing"]]
    if missing:
        print("\nmissing:")
        for process, text in missing:
            print(f"  {process}: {text}")
    if plan.get("deleted"):
        print(f"\n{undeploy.describe(plan['deleted'])}")
    if plan["left_alone"]:
        print(f"\nnot in this folder, will stay active: {', '.join(plan['left_alone'])}")
    _print_differences(f"changed in {environment}; apply keeps these", plan.get("kept", ()))
    _print_differences(_CONFLICTS, plan.get("conflicts", ()))
    _print_drift(environment, plan.get("drift", ()))
    print_grants(plan, "apply would grant")
    for warning in plan["warnings"]:
        output.print_status(f"warning: {warning}")
    target = f"environment {environment}" + (", which is new" if plan["is_new"] else "")
    summary = "apply would change" if plan["changes"] else "apply would change nothing in"
    output.print_status(f"{summary} {target}")
    if plan.get("needs_approval"):
        output.print_status(
            f"{environment} requires approval: apply would create a request for another user "
            "to approve"
        )


def _print_differences(title: str, differences: Sequence[Mapping[str, Any]]) -> None:
    if differences:
        print(f"\n{title}:")
    for entry in differences:
        lines = [entry["name"] + (f" [{entry['id']}]" if title == _CONFLICTS else "")]
        for side in ("mine", "theirs"):
            lines += (f"  {side:<6} | {line}" for line in (entry[side] or "(absent)").splitlines())
        for line in lines:
            print(output.escape_control_characters(f"  {line}"))


def _print_drift(environment: str, drift: Sequence[Mapping[str, Any]]) -> None:
    if not drift:
        return
    print("\ndrift (changed in the console; apply would replace it):")
    for entry in drift:
        if entry["kind"] == "setting":
            detail = f"{_value(entry['was'])} -> {_value(entry['becomes'])}"
        elif not entry["process"]:
            detail = "used by no process yet"
        else:
            version = entry["version"][: output.SHORT_VERSION_LENGTH]
            detail = f"in version {version} of {entry['process']}"
        lines = (f"    {line}" for line in entry.get("diff", "").splitlines())
        for line in (f"  {entry['name']}: {detail}", *lines):
            print(output.escape_control_characters(line))
    print(
        f"to keep these changes, merge the output of: "
        f"molecule export --newest -f FOLDER --environment {environment}"
    )


def _row(process: Mapping[str, Any]) -> dict[str, str]:
    switches = ["on" if process[name] else "off" for name in ("trigger_was_on", "trigger_on")]
    is_deployed = bool(process["active_version"])
    has_any = process["has_trigger"] or process["trigger_was_on"]
    trigger = _transition(*switches) if is_deployed else switches[1]
    return {
        "process": process["process"],
        "change": process["change"],
        "version": process["version"],
        "was": output.format_version(process["active_version"], process.get("active_number")),
        "trigger": trigger if has_any else "",
        "listener": _transition(process["listener_was"] or "-", process["listener"] or "-")
        if is_deployed
        else process["listener"],
    }


def _transition(before: str, after: str) -> str:
    return after if before == after else f"{before} -> {after}"


def _value(value: Any) -> str:
    return "(absent)" if value is None else output.json_line(value)


def _print_sites(sites: Sequence[Mapping[str, Any]]) -> None:
    """Print the sites that the change would reach, and the destinations at each."""
    if sites:
        print(f"\nsites: {', '.join(site['site'] for site in sites)}")
        rows = [{**entry, "site": site["site"]} for site in sites for entry in site["destinations"]]
        print_destinations(rows, "destinations at sites", ("site", *_DESTINATION_COLUMNS))


def print_destinations(
    destinations: Sequence[Mapping[str, Any]],
    title: str = "destinations",
    columns: Sequence[str] = _DESTINATION_COLUMNS,
) -> None:
    """Print a table of destinations, in which those that the environment lacks are marked."""
    if not destinations:
        return
    rows = [
        {
            **entry,
            "destination": _destination_label(entry),
            "change": "NEW" if entry["is_new"] else "",
        }
        for entry in destinations
    ]
    new = {(row.get("site"), row["destination"]) for row in rows if row["is_new"]}
    print(f"\n{title} ({len(new) or 'none'} new):")
    output.print_table(rows, columns)


def _destination_label(entry: Mapping[str, Any]) -> str:
    name: str = entry["name"]
    if entry["kind"] != "host":
        return f"{entry['kind']}:{name}"
    host = f"[{name}]" if ":" in name else name
    return f"{host}:{entry['port']}" if entry["port"] else host


def print_placement_advice(advice: Sequence[Mapping[str, Any]]) -> None:
    """Print each process's network problems, and where it would run better."""
    if advice:
        print("\nplacement warnings:")
    for entry in advice:
        for line in _advice_lines(entry):
            print(f"  {entry['process']}: {output.escape_control_characters(line)}")


def _advice_lines(entry: Mapping[str, Any]) -> Iterator[str]:
    locations: dict[tuple[str, str, str], list[str]] = {}
    for problem in entry["problems"]:
        key = (problem["destination"], problem["kind"], problem["detail"])
        locations.setdefault(key, []).append(problem["location"])
    for (destination, kind, detail), names in locations.items():
        yield f"{destination} is {kind} from {', '.join(names)} ({detail})"
    better = ", ".join(entry["better"])
    if entry["suggestion"]:
        yield f"it would run better on {better}; under options, set {entry['suggestion']}"
    elif better:
        yield (
            f"it would run better on {better}, which no zone or label selects; add a label there "
            "and name it in options.placement.require"
        )
    else:
        yield "no other placement is known to be better"
