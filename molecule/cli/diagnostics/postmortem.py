"""The `molecule cluster postmortem` command: show the failover report for a lost node."""

from typing import TYPE_CHECKING, Annotated, Any, Final

from cyclopts import Parameter

from molecule.cli.client import output
from molecule.cli.client.options import SHARED, CommonOptions
from molecule.client import routes
from molecule.model.runtime import scheduling_reasons

if TYPE_CHECKING:
    from molecule.model.responses.administration.cluster import Postmortem

_COLUMNS: Final = (
    "id",
    "at_ms",
    "reason",
    "moved",
    "steps_repeated",
    "effects_in_doubt",
    "late_words_refused",
    "index",
)


def postmortem(
    id_: Annotated[
        str, Parameter(help="Report to show, as NODE.INCARNATION. Omit it to list all reports.")
    ] = "",
    *,
    last: Annotated[bool, Parameter(help="Show the most recent report.")] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Show failover reports: how the loss of a node was detected and what it affected."""
    action = "show failover reports"
    if id_:
        report = shared.request(routes.GET_POSTMORTEM.request(action, id_))
    else:
        page = shared.request(routes.LIST_POSTMORTEMS.request(action))
        if not last:
            output.show(page, form=shared.output, columns=_COLUMNS)
            return
        if not page["items"]:
            output.print_status("no node has been lost")
            if shared.output != "table":
                output.show(None, form=shared.output)
            return
        report = page["items"][0]
    if shared.output != "table":
        output.show(report, form=shared.output)
        return
    output.print_fields(_report_fields(report))


def _report_fields(report: "Postmortem") -> dict[str, Any]:
    evidence = [scheduling_reasons.explain(report["reason"]), report["evidence"]]
    fields = {
        "post-mortem": report["id"],
        "lost_at_ms": report["at_ms"],
        "log index": report["index"],
        "evidence": "; ".join(text for text in evidence if text),
        "silent for": _format_ms(report["silent_for_ms"]),
        "executions moved": report["moved"],
        "steps repeated": report["steps_repeated"],
        "effects in doubt": report["effects_in_doubt"],
        "stale commands rejected": report["late_words_refused"],
        "without leader": _format_ms(report["without_leader_ms"])
        if report["led"]
        else "the node was not the leader",
    }
    if report["executions"]:
        fields["executions"] = report["executions"]
    return fields


def _format_ms(value: int) -> str:
    return f"{value} ms" if value else "unknown"
