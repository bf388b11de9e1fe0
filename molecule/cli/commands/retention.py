"""The `molecule retention` commands: show storage use and purge old data."""

from collections.abc import Mapping
from typing import Annotated, Any, Final

from cyclopts import App, Parameter

from molecule.cli.client import disk_scrub, output
from molecule.cli.client.cluster_snapshot import ClusterSnapshot, probe
from molecule.cli.client.options import (
    SHARED,
    CommonOptions,
    checked_filters,
    confirm,
    parse_duration_ms,
)
from molecule.cli.commands import retention_policies
from molecule.client import routes

app = App(name="retention", help="Show storage use and purge the data of finished executions.")
retention_policies.register(app)

_CLASS_COLUMNS: Final = ("class", "kept_ms", "bytes_max", "rows", "bytes", "horizon_at_ms")
_DISK_COLUMNS: Final = (
    "node",
    "used_percent",
    "available_bytes",
    "total_bytes",
    "reserve_held_bytes",
)
_PLAN_COLUMNS: Final = ("class", "before_at_ms", "executions")


@app.command
def show(*, shared: CommonOptions = SHARED) -> None:
    """Show the limits and size of each retention class, and each node's disk usage.

    Sizes are those on the node that responds. The last two rows are its document store.
    """
    with shared.cluster() as cluster:
        answer = cluster.request(routes.GET_RETENTION.request("show retention")).value
        snapshot = probe(cluster, (), (routes.READINESS_PATH, routes.GET_RETENTION.path()))
        answer["disks"] = merge_disk_reports(answer, snapshot)
    if shared.output != "table":
        output.show(answer, form=shared.output)
        return
    output.print_status(headline(answer))
    rows = [*answer["classes"], *answer["never_purged"], *answer.get("document_store", ())]
    output.print_table(rows, _CLASS_COLUMNS)
    output.print_table(answer["disks"], _DISK_COLUMNS)


def headline(answer: Mapping[str, Any]) -> str:
    """Name the fullest disk and the cluster's level, which ignores a voter out of service."""
    level = f"disk pressure level: {answer['level']}"
    if answer["level"] != "roomy" and answer["fullest_node"]:
        level += f" ({answer['fullest_node']})"
    if not answer["disks"]:
        return level
    disk = max(answer["disks"], key=lambda each: each["used_percent"])
    return f"fullest disk: {disk['node']} ({disk['used_percent']}% used); the cluster's {level}"


def merge_disk_reports(answer: Mapping[str, Any], snapshot: ClusterSnapshot) -> list[Any]:
    """Merge the disk reports of all nodes, because a follower reports only its own disk."""
    reports = [answer, *(node.response("retention") for node in snapshot.nodes)]
    by_node = {disk["node"]: disk for report in reports for disk in report.get("disks", ())}
    return [by_node[name] for name in sorted(by_node)]


@app.command
def purge(
    *,
    retention_class: Annotated[
        str | None,
        Parameter(
            name="--class",
            help=(
                "Retention classes to purge (comma-separated): `completed_documents`, "
                "`failed_documents`, `timelines`, `history`. Default: all."
            ),
        ),
    ] = None,
    older_than: Annotated[
        str | None,
        Parameter(
            help=(
                "Purge executions that finished longer ago than this, such as `7d` or `12h`. "
                "Default: each class's retention period."
            )
        ),
    ] = None,
    plan: Annotated[
        bool, Parameter(help="Show what would be purged, without deleting anything.")
    ] = False,
    wait: Annotated[
        bool, Parameter(help="Wait until the data has left the voters' files.")
    ] = False,
    yes: Annotated[bool, Parameter(help="Skip the confirmation prompt.")] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Permanently delete the data of old, finished executions.

    Dead letters, and executions that are waiting for an operator, are never purged. Neither is data
    that a retention policy or a legal hold keeps.
    """
    checked_filters(**{"class": retention_class, "older-than": older_than})
    body: dict[str, Any] = {"plan": plan}
    if retention_class:
        body["classes"] = [name.strip() for name in retention_class.split(",")]
    if older_than:
        body["older_than_ms"] = parse_duration_ms(older_than, "--older-than")
    what = retention_class or "all classes"
    ended = (
        f"of executions that finished more than {older_than} ago"
        if older_than
        else "that is past its retention period"
    )
    confirm(f"Permanently purge all data {ended} ({what})?", assume_yes=yes or plan)
    answer = shared.request(routes.PURGE_EXECUTIONS.request("purge", body=body))
    if shared.output != "table":
        output.show(answer, form=shared.output)
    else:
        output.print_status(
            "would be purged:" if plan else "purged; the rows are deleted in the background:"
        )
        output.print_table(answer["classes"], _PLAN_COLUMNS)
    if wait and not plan:
        with shared.cluster() as cluster:
            disk_scrub.wait_for_scrub(cluster)


@app.command
def scrub(
    *,
    wait: Annotated[
        bool, Parameter(help="Wait until every voter that is online has finished.")
    ] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Remove the bytes of purged and erased data from every voter's files now."""
    with shared.cluster() as cluster:
        status = cluster.request(routes.START_SCRUB.request("scrub the disks")).value
        if wait:
            status = disk_scrub.wait_for_scrub(cluster, status)
    disk_scrub.show_status(status, shared.output)


@app.command
def scrub_status(*, shared: CommonOptions = SHARED) -> None:
    """Show each voter's progress in scrubbing, encrypting and rotating its storage key."""
    status = shared.request(routes.GET_SCRUB.request("show the scrub"))
    disk_scrub.show_status(status, shared.output)
