"""The `molecule erase` command: plan, export and erase one person's data."""

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Any

from cyclopts import Parameter

from molecule.cli.client import output
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.disk_scrub import wait_for_scrub
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions, checked_filters, confirm
from molecule.client import routes
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.responses.erasure import PINNED_UPLOADS

_Repeated = Annotated[tuple[str, ...], Parameter(negative=())]


@Parameter(name="*")
@dataclass(frozen=True, slots=True)
class Selection:
    """The options that select a person's data."""

    track: str | None = None
    """The person's business key, as NAME=VALUE."""
    execution: _Repeated = ()
    """An execution of the person. Its retries and children are added. Repeatable."""
    environment: str | None = None
    """Environment to search. Default: that of --execution, or else all."""
    include: _Repeated = ()
    """A table, queue or process in which any mention of the value counts. Repeatable."""
    exclude: _Repeated = ()
    """A table, queue or process to leave out. Repeatable."""

    def body(self) -> dict[str, Any]:
        """Return the fields of the request, or raise a usage `Failure`."""
        checked_filters(track=self.track, environment=self.environment)
        name, _, value = (self.track or "").partition("=")
        if not (name and value.strip()) and (self.track or not self.execution):
            raise Failure(
                "no person is selected",
                hint="pass --track NAME=VALUE, such as --track patient=P-1042, or --execution ID",
                code=ExitCode.WRONG_USAGE,
            )
        lists = {"executions": self.execution, "include": self.include, "exclude": self.exclude}
        return {"key_name": name, "key_value": value, **lists}

    def environments(self, cluster: ClusterClient) -> list[str]:
        """Return the environments to search."""
        if self.environment:
            return [self.environment]
        if self.execution:
            show = routes.GET_EXECUTION.request("find the execution", self.execution[0])
            return [cluster.request(show).value["environment"]]
        names: list[str] = []
        query: dict[str, str] = {}
        while True:
            call = routes.LIST_ENVIRONMENTS.request("list environments", query=query)
            page = cluster.request(call, is_lookup=True).value
            names += (each["environment"] for each in page["items"])
            if not page["next"]:
                break
            query = {"cursor": page["next"]}
        if not names:
            raise Failure("there is no environment that you may list", hint="pass --environment")
        return names


_NOBODY = Selection()


def erase(
    *,
    selection: Selection = _NOBODY,
    plan: Annotated[bool, Parameter(help="Show what would be erased, and stop.")] = False,
    export: Annotated[
        Path | None, Parameter(help="Write the data to a new JSON Lines file, and erase nothing.")
    ] = None,
    cancel: Annotated[bool, Parameter(help="Cancel the person's unfinished executions.")] = False,
    wait: Annotated[bool, Parameter(help="Remove the bytes from the voters' disks now.")] = False,
    yes: Annotated[bool, Parameter(help="Skip the confirmation prompt.")] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Erase or export one person's data."""
    body = selection.body()
    if export and (plan or cancel or wait):
        message = "--export erases nothing, so it cannot be used with --plan, --cancel or --wait"
        raise Failure(message, code=ExitCode.WRONG_USAGE)
    if shared.site not in (None, HUB) and (wait or export):
        raise Failure(
            "--wait and --export cannot be relayed to a site",
            hint="omit the option, or run the command with the site's own context",
            code=ExitCode.WRONG_USAGE,
        )
    with shared.cluster() as cluster:
        environments = selection.environments(cluster)
        if export:
            _export(cluster, environments, body, export)
            return
        body["cancel"] = cancel
        if plan or not yes:
            reports = _request(cluster, environments, body | {"plan": True}, shared)
            if plan:
                _show(reports, shared)
                return
            confirm("Permanently erase this data?", assume_yes=False)
        reports = _request(cluster, environments, body, shared)
        try:
            if wait:
                _scrub(cluster, reports)
        except Failure:
            reports = [{**report, "complete": False} for report in reports]
            raise
        finally:
            _show(reports, shared)
    if incomplete := [report["environment"] for report in reports if not report["complete"]]:
        raise Failure(
            f"some data was not erased or not searched in {', '.join(incomplete)}",
            hint="resolve the reasons in the report, and run the command again",
        )


def _scrub(cluster: ClusterClient, reports: Sequence[Mapping[str, Any]]) -> None:
    """Scrub the disks, and raise `Failure` if uploads that may have the person are left."""
    voters = wait_for_scrub(cluster)["voters"]
    kinds = {each["kind"] for report in reports for each in report.get("not_searched") or ()}
    if PINNED_UPLOADS in kinds and any(voter["pinned_documents"] for voter in voters):
        raise Failure(
            "recent uploads that may have the person's data are still on disk",
            hint="run the command again after `limits.document_pin_ms` (one hour by default)",
        )


def _show(reports: Sequence[Mapping[str, Any]], shared: CommonOptions) -> None:
    if shared.output != "table":
        output.show({"items": reports}, form=shared.output)


def _request(
    cluster: ClusterClient,
    environments: Sequence[str],
    body: Mapping[str, Any],
    shared: CommonOptions,
) -> list[Mapping[str, Any]]:
    """Plan or erase in each environment, and print the reports."""
    reports: list[Mapping[str, Any]] = []
    for environment in environments:
        reports.append(report := _until_searched(cluster, environment, body))
        recorded = f" (erasure {report['erasure']})" if report["erasure"] else ""
        output.print_status(f"{environment}: {report['summary']}{recorded}")
        if shared.output == "table" and report["erased"]:
            output.print_table(report["erased"], ("kind", "location", "count"))
        _print_obstacles("not erased", report["kept"])
    _print_unsearched(reports)
    return reports


def _until_searched(
    cluster: ClusterClient, environment: str, body: Mapping[str, Any]
) -> Mapping[str, Any]:
    """Repeat a request until its search is done, and return a report of all that was erased."""
    call = routes.ERASE.request(f"erase data in {environment}", environment, body=body)
    earlier: list[Mapping[str, Any]] = []
    while (report := cluster.request(call).value).get("searching"):
        output.print_status(f"{environment}: {report['summary']}; the search continues")
        if not report["plan"]:
            earlier += report["erased"] or ()
    return {**report, "erased": [*earlier, *report["erased"]]} if earlier else report


def _print_obstacles(verdict: str, groups: Sequence[Mapping[str, Any]]) -> None:
    for group in groups:
        data = output.pluralize(group["count"], group["kind"].replace("_", " "))
        location = f" in {group['location']}" if group["location"] else ""
        executions = f" ({', '.join(group['executions'])})" if group["executions"] else ""
        output.print_status(f"{verdict}: {data}{location}{executions}: {group['explanation']}")


def _print_unsearched(reports: Sequence[Mapping[str, Any]]) -> None:
    lines = []
    for each in (each for report in reports for each in report.get("not_searched") or ()):
        executions = f"{output.pluralize(each['count'], 'execution')} of {each['location']}: "
        verdict = "still on disk" if each["kind"] == PINNED_UPLOADS else "not searched"
        lines.append(f"{verdict}: {executions if each['location'] else ''}{each['explanation']}")
    for line in dict.fromkeys(lines):
        output.print_status(line)


def _export(
    cluster: ClusterClient, environments: Sequence[str], body: Mapping[str, Any], path: Path
) -> None:
    try:
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    except OSError as error:
        raise Failure(f"cannot create {path}: {error.strerror}", hint="name a new file") from None
    count, last_pages = 0, []
    try:
        with os.fdopen(descriptor, "w", encoding="utf-8") as file:
            for environment in environments:
                cursor: str | None = ""
                while cursor is not None:
                    fields = {**body, "cursor": cursor}
                    call = routes.EXPORT_DATA.request("export data", environment, body=fields)
                    page = cluster.request(call).value
                    file.writelines(f"{output.json_line(item)}\n" for item in page["items"])
                    count, cursor = count + len(page["items"]), page["next"]
                _print_obstacles("not exported", page["omitted"])
                last_pages.append(page)
    except BaseException:
        path.unlink()  # A partial export would look complete.
        raise
    _print_unsearched(last_pages)
    output.print_status(f"wrote {output.pluralize(count, 'record')} to {path}")
