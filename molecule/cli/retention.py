"""The `molecule retention` commands: show storage use and purge old data."""

from collections.abc import Mapping
from typing import Annotated, Any, Final

from cyclopts import App, Parameter

from molecule.cli import output
from molecule.cli.calls import Call
from molecule.cli.looking import Seen, look
from molecule.cli.options import SHARED, Shared, chosen, confirm, milliseconds

app = App(name="retention", help="Show storage use and purge the data of finished executions.")

_PATH: Final = "/api/v1/retention"
_CLASSES: Final = ("class", "kept_ms", "bytes_max", "rows", "bytes", "horizon_at_ms")
_DISKS: Final = ("node", "used_percent", "available_bytes", "total_bytes", "reserve_held_bytes")
_PLANNED: Final = ("class", "before_at_ms", "executions")


@app.command
def show(*, shared: Shared = SHARED) -> None:
    """Show the limits and size of each retention class, and each node's disk usage.

    Sizes are those on the node that responds.
    """
    with shared.cluster() as cluster:
        answer = cluster.ask(Call("show retention", "GET", _PATH)).value
        answer["disks"] = disks(answer, look(cluster, (), ("/readyz", _PATH)))
    if shared.output != "table":
        output.show(answer, form=shared.output)
        return
    where = f" ({answer['fullest_node']})" if answer["fullest_node"] else ""
    output.talk(f"disk pressure level: {answer['level']}{where}")
    output.table([*answer["classes"], *answer["never_purged"]], _CLASSES)
    output.table(answer["disks"], _DISKS)


def disks(answer: Mapping[str, Any], seen: Seen) -> list[Any]:
    """Merge the disk reports of all nodes, because a follower reports only its own disk."""
    told = [answer, *(node.told("retention") for node in seen.nodes)]
    known = {disk["node"]: disk for one in told for disk in one.get("disks", ())}
    return [known[name] for name in sorted(known)]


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
    yes: Annotated[bool, Parameter(help="Skip the confirmation prompt.")] = False,
    shared: Shared = SHARED,
) -> None:
    """Permanently delete the data of old, finished executions.

    Dead letters, and executions that are waiting for an operator, are never purged.
    """
    chosen(**{"class": retention_class, "older-than": older_than})
    body: dict[str, Any] = {"plan": plan}
    if retention_class:
        body["classes"] = [name.strip() for name in retention_class.split(",")]
    if older_than:
        body["older_than_ms"] = milliseconds(older_than, "--older-than")
    what = retention_class or "all classes"
    ended = (
        f"of executions that finished more than {older_than} ago"
        if older_than
        else "that is past its retention period"
    )
    confirm(f"Permanently purge all data {ended} ({what})?", is_sure=yes or plan)
    with shared.cluster() as cluster:
        answer = cluster.ask(Call("purge", "POST", f"{_PATH}/purge", body=body)).value
    if shared.output != "table":
        output.show(answer, form=shared.output)
        return
    output.talk("would be purged:" if plan else "purged; the rows are deleted in the background:")
    output.table(answer["classes"], _PLANNED)
