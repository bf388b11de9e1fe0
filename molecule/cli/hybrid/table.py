"""The `molecule site table` commands, which show, edit and test an environment's sites."""

import sys
from pathlib import Path
from typing import Annotated, Any, Final

from cyclopts import App, Parameter

from molecule.cli.access.environment import EnvironmentName
from molecule.cli.client import options, output, saved_sheets
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions
from molecule.client import routes
from molecule.model.hybrid.site_cells import CellProblem

app = App(name="table", help="Show, edit and test the sites of an environment.")

_Plan = Annotated[bool, Parameter(help="Only show what would change.")]
_Yes = Annotated[bool, Parameter(help="Skip the confirmation prompt.")]
_Reason = Annotated[str, Parameter(help="Reason for the change, which is recorded with it.")]

_UNKNOWN: Final = "unknown"
_STATE_COLUMNS: Final = (
    *("site", "link", "report_age_ms", "software", "policy", "encryption", "allow_list"),
    *("deployment", "versions"),
)
_LISTED_MAX: Final = 3
_SOURCES: Final = {
    "set_at_site": "set at the site",
    "kept": "kept from before the hub's restore",
    "own": "own value",
    "unused": "not used",
}


@app.command
def show(environment: EnvironmentName, *, shared: CommonOptions = SHARED) -> None:
    """Show each site's last known state, addresses, values and credentials."""
    view = shared.request(routes.GET_SITE_TABLE.request(f"show {environment}", environment))
    if shared.output != "table":
        output.show(view, form=shared.output)
        return
    output.print_table([_state(row) for row in view["rows"]], _STATE_COLUMNS)
    settings = [
        {"site": row["site"], "setting": column["key"], "value": text}
        for row in view["rows"]
        for column in view["columns"]
        if (text := _setting(row, column)) is not None
    ]
    if settings:
        print()
        output.print_table(settings, ("site", "setting", "value"))
    if view["settings_hidden"]:
        output.print_status("the addresses and values need the permission process.export")
    for row in view["rows"]:
        for error in dict.fromkeys(x["error"] for x in (row, *row["credentials"].values())):
            if error:
                _warn(f"{row['site']}: {error}")


@app.command
def export(
    environment: EnvironmentName,
    *,
    file: Annotated[Path | None, Parameter(help="File to write. Default: standard output.")] = None,
    shared: CommonOptions = SHARED,
) -> None:
    """Write the sites' addresses and values as a CSV file. It contains no secret."""
    request = routes.EXPORT_SITE_TABLE.request(f"export the sites of {environment}", environment)
    text = shared.request(request)["csv"]
    if file is None:
        sys.stdout.write(text)
        return
    try:
        file.write_bytes(text.encode("utf-8-sig"))  # Excel needs the mark to read UTF-8.
    except OSError as error:
        raise Failure(f"cannot write {file}: {error.strerror}") from None
    output.print_status(f"wrote {file}")


@app.command(name="import")
def import_(
    environment: EnvironmentName,
    file: Annotated[Path, Parameter(help="CSV file with a column `site`.")],
    *,
    plan: _Plan = False,
    yes: _Yes = False,
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Change the sites' addresses, values and credentials to those in a CSV file."""
    try:
        text = saved_sheets.decode(file.read_bytes(), str(file))
    except OSError as error:
        raise saved_sheets.refusal(str(file), str(error.strerror)) from None
    body = {"csv": text, "reason": reason}
    _review(environment, body, str(file), plan=plan, yes=yes, shared=shared)


@app.command(name="set")
def set_(
    environment: EnvironmentName,
    site: Annotated[str, Parameter(help="Name of the site.")],
    *cells: Annotated[
        str,
        Parameter(
            help="COLUMN=VALUE, such as connections.erp.base_url=https://erp.example.com or "
            "values.currency=CHF. An empty value removes the override."
        ),
    ],
    plan: _Plan = False,
    yes: _Yes = False,
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Change addresses and values of one site."""
    own = dict(cell.partition("=")[::2] for cell in cells)
    if not cells or len(own) < len(cells) or not all("=" in cell for cell in cells):
        raise Failure("write each column once, as COLUMN=VALUE", code=ExitCode.WRONG_USAGE)
    if any(key.lower().startswith("credentials.") for key in own):
        raise Failure(
            "a secret on the command line would stay in the shell's history",
            hint=f"run `molecule credential set NAME --environment {environment} --site {site}`",
            code=ExitCode.WRONG_USAGE,
        )
    body = {"cells": {site: own}, "reason": reason}
    _review(environment, body, "these values", plan=plan, yes=yes, shared=shared)


@app.command(name="test")
def run_test(
    environment: EnvironmentName,
    connection: Annotated[str, Parameter(help="Name of the connection.")],
    *,
    shared: CommonOptions = SHARED,
) -> None:
    """Test a connection at every site that uses it. Exits with 1 unless all succeed."""
    request = routes.TEST_AT_SITES.request(f"test {connection}", environment, connection, body={})
    view = shared.request(request)
    items = view["items"]
    if shared.output == "table":
        output.print_table(items, ("site", "result", "failed_stage", "duration_us", "error"))
    else:
        output.show(view, form=shared.output)
    for item in items:
        if item["nodes_total"] and not item["is_current"]:
            _warn(f"{item['site']} lacks the latest settings, and may have tested earlier ones")
    if others := sum(item["result"] != "ok" for item in items):
        sites = output.pluralize(len(items), "site")
        raise Failure(f"the test of {connection} did not succeed at {others} of {sites}")


def _review(
    environment: str,
    body: dict[str, Any],
    source: str,
    *,
    plan: bool,
    yes: bool,
    shared: CommonOptions,
) -> None:
    def send(**fields: Any) -> Any:
        action = f"change the sites of {environment}"
        return shared.request(
            routes.EDIT_SITE_TABLE.request(action, environment, body=body | fields)
        )

    view = send(plan=True)
    if problems := [str(CellProblem(**each)) for each in view["problems"]]:
        raise saved_sheets.refusal(source, *map(output.escape_control_characters, problems))
    if shared.output == "table":
        _print_plan(view)
    if view["changes"] and not plan:
        count = output.pluralize(len(view["changes"]), "change")
        options.confirm(f"Apply {count} to {environment}?", assume_yes=yes)
        view = send(base=view["base"])
        output.print_status(f"applied {count}; see `molecule site rollout {environment} --wait`")
    if shared.output != "table":
        output.show(view, form=shared.output)
        for warning in view["warnings"]:
            _warn(warning)


def _print_plan(view: Any) -> None:
    if not view["changes"]:
        print("no changes")
        return
    rows = [
        each | {key: _own_or_shared(each[key], each["shared"]) for key in ("was", "becomes")}
        for each in view["changes"]
    ]
    output.print_table(rows, ("site", "column", "was", "becomes"))
    for each in view["new_destinations"]:
        destinations = output.escape_control_characters(", ".join(each["destinations"]))
        print(f"new at {each['site']}: {destinations}")
    for warning in view["warnings"]:
        _warn(warning)
    if view["needs_approval"]:
        print("another user must approve the addresses and values")
    if any(not each["column"].startswith("credentials.") for each in view["changes"]):
        output.print_status(view["next_apply"])


def _warn(text: str) -> None:
    output.print_status(f"warning: {output.escape_control_characters(text)}")


def _own_or_shared(own: str | None, shared: str | None) -> str:
    if own is not None:
        return own or '""'
    return "(not set)" if shared is None else f"{shared} (shared)"


def _setting(row: Any, column: Any) -> str | None:
    if column["key"] in row.get("unknown_cells", ()):
        return f"{_UNKNOWN} while the site is held"
    if column["kind"] != "credential":
        own = row["cells"].get(column["key"])
        is_set = own is not None or column["shared"] is not None
        return _own_or_shared(own, column["shared"]) if is_set else None
    credential = row["credentials"][column["key"]]
    source = _SOURCES.get(credential["source"], credential["source"])
    return ", ".join(filter(None, (source, (credential["delivery"] or "").replace("_", " "))))


def _state(row: Any) -> dict[str, Any]:
    is_attached = row["membership"] == "attached"
    return {
        **row,
        "link": row["link"].replace("_", " "),
        "software": row["software"] or _UNKNOWN,
        "policy": row["policy"]["name"] if row["policy"] else _UNKNOWN,
        "allow_list": _allow_list(row["allow_list"]),
        "deployment": row["deployment"] if is_attached else row["membership"].replace("_", " "),
        "versions": _versions(row["processes"]),
    }


def _allow_list(allowed: Any) -> str:
    if allowed["state"] != "restricted":
        return str(allowed["state"])
    if allowed["hosts"] is None:
        return "yes, hosts not shared"
    more = f" and {allowed['hosts_omitted']} more" if allowed["hosts_omitted"] else ""
    return (", ".join(allowed["hosts"]) or "no host") + more


def _versions(processes: list[Any]) -> str:
    """Name each process with its actual version. Those that differ come first."""
    texts = []
    for each in sorted(processes, key=lambda each: each["actual"] == each["desired"]):
        actual = _UNKNOWN if each["actual"] is None else each["actual"] or "not deployed"
        is_outdated = each["actual"] and each["actual"] != each["desired"]
        short = actual[: output.SHORT_VERSION_LENGTH] if each["actual"] else actual
        texts.append(f"{each['process']} {short}{' (outdated)' if is_outdated else ''}")
    more = f" and {len(texts) - _LISTED_MAX} more" if texts[_LISTED_MAX:] else ""
    return ", ".join(texts[:_LISTED_MAX]) + more
