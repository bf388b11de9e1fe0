"""Print the result of `apply --plan`: the changes, their effects, and anything missing."""

from collections.abc import Mapping
from typing import Any, Final

from molecule.cli import output
from molecule.cli.failures import ExitCode

_PROCESSES: Final = ("process", "change", "version", "was", "trigger", "listener")
_TOUCHES: Final = ("process", "step", "type", "effect", "connection", "address")


def show(plan: Mapping[str, Any], *, form: output.Form) -> int:
    """Print a plan and return an exit code that indicates whether anything would change."""
    if form == "table":
        _tell(plan)
    else:
        output.show(plan, form=form)
    return ExitCode.DIFFERENT if plan["changes"] else ExitCode.DONE


def _tell(plan: Mapping[str, Any]) -> None:
    environment, processes = plan["environment"], plan["processes"]
    output.table([_row(one) for one in processes], _PROCESSES)
    if plan["settings"]:
        print(f"\nsettings of {environment}:")
        for one in plan["settings"]:
            print(f"  {one['name']}: {_value(one['was'])} -> {_value(one['becomes'])}")
    changed = [one for one in processes if one["change"] != "unchanged"]
    touched = [{"process": one["process"], **step} for one in changed for step in one["effects"]]
    if touched:
        print("\nsteps with effects:")
        output.table(touched, _TOUCHES)
    missing = [(one["process"], text) for one in processes for text in one["missing"]]
    if missing:
        print("\nmissing:")
        for process, text in missing:
            print(f"  {process}: {text}")
    if plan["left_alone"]:
        print(f"\nnot in this folder, will stay active: {', '.join(plan['left_alone'])}")
    for warning in plan["warnings"]:
        output.talk(f"warning: {warning}")
    what = f"environment {environment}" + (", which is new" if plan["is_new"] else "")
    told = "apply would change" if plan["changes"] else "apply would change nothing in"
    output.talk(f"{told} {what}")


def _row(process: Mapping[str, Any]) -> dict[str, str]:
    switches = ["on" if process[name] else "off" for name in ("trigger_was_on", "trigger_on")]
    is_there = bool(process["active_version"])
    has_any = process["has_trigger"] or process["trigger_was_on"]
    trigger = _moved(*switches) if is_there else switches[1]
    return {
        "process": process["process"],
        "change": process["change"],
        "version": process["version"],
        "was": process["active_version"][: output.VERSION_SHOWN],
        "trigger": trigger if has_any else "",
        "listener": _moved(process["listener_was"] or "-", process["listener"] or "-")
        if is_there
        else process["listener"],
    }


def _moved(before: str, after: str) -> str:
    return after if before == after else f"{before} -> {after}"


def _value(value: Any) -> str:
    return "(absent)" if value is None else output.json_line(value)
