"""`molecule standby promote`, `rejoin` and `import`, for use after the primary location is lost."""

from collections import Counter
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Annotated, Any, Final

from cyclopts import Parameter

from molecule.cli.client import output
from molecule.cli.client.failures import Failure
from molecule.cli.client.options import SHARED, CommonOptions
from molecule.cli.commands.backup import UNKNOWN_KEYS
from molecule.client import routes

_COLUMNS: Final = ("id", "environment", "process", "state", "accepted_at_ms", "idempotency_key")
_ROWS_MAX: Final = 100


def promote(
    *,
    unprotected: Annotated[
        bool,
        Parameter(
            help=(
                "Verify effects even if the standby knows protected mode as on. Use this if the "
                "primary turned it off while it could not reach the standby."
            )
        ),
    ] = False,
    reason: Annotated[str, Parameter(help="Reason, recorded in the audit log.")] = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Make the standby the active location after the primary is lost.

    Send this to a standby node, with the admin token. It is safe to repeat.
    """
    body = {"unprotected": unprotected, "reason": reason}
    report = shared.request(routes.PROMOTE_STANDBY.request("promote the standby", body=body))
    output.show(report, form=shared.output)
    for line in _consequences(report):
        output.print_status(line)


def _consequences(report: Mapping[str, Any]) -> Iterator[str]:
    yield (
        f"{report['location']} is active; anything that the old primary accepted after "
        f"{output.format_timestamp(report['last_contact_at_ms'])} may be missing, including "
        "deployments, revocations and erasures"
    )
    if report["protected"]:
        yield (
            "protected mode was on, so no `once` effect is repeated and callers can safely retry, "
            "unless `standby protect off --force` was run on the old primary after that time"
        )
        yield (
            "stop the old primary if it still runs, because it accepts requests and holds "
            "unacknowledged messages until it is fenced"
        )
        yield (
            "a write with a source version fails unless that version is a time after the "
            "promotion; once no older version can arrive, end that with: molecule cluster release "
            "--all --assume verify --trust-keys"
        )
    else:
        yield (
            "protected mode was not in effect: stop the old primary if it still runs, because it "
            "can send `once` effects until it is fenced"
        )
        yield (
            "every `once` effect of an unfinished execution is verified before it is sent, and "
            "becomes IN_DOUBT if its step has no `verify`; missed schedule times are skipped"
        )
        yield "each `verify` waits until the step's timeout has passed since the last contact"
        yield UNKNOWN_KEYS
    if report["verifies_until_ms"]:
        yield (
            "new input that may be a retry is verified until "
            f"{output.format_timestamp(report['verifies_until_ms'])}; to end that sooner, run: "
            "molecule cluster release --all --assume verify --verify-for 0s"
        )
    if report["in_doubt_count"]:
        yield (
            f"{output.pluralize(report['in_doubt_count'], 'execution')} had an effect in flight; "
            "after the step's timeout, each is verified or becomes IN_DOUBT"
        )
    if report["missing_documents"]:
        yield (
            f"{output.pluralize(report['missing_documents'], 'document')} did not arrive; "
            "executions that need one are held, and `standby rejoin` returns the documents"
        )
    yield (
        f"there is no standby now; on the hosts of {', '.join(report['former_nodes'])}, run: "
        "molecule standby rejoin --config FILE"
    )
    if report["protected"]:
        yield "protected mode is suspended; after the rejoin, run: molecule standby protect on"


def rejoin(
    *,
    config: Annotated[
        list[Path],
        Parameter(
            help="The configuration file of each fenced node on this host.", consume_multiple=True
        ),
    ],
    form: output.OutputOption = "table",
) -> None:
    """Set a fenced node's data aside, and let the node join the promoted cluster.

    Run this on the node's host. It lists the executions that the promoted cluster never received.
    """
    from molecule.cli.install import offline_commands  # It would delay the start of `promote`.

    reports = [offline_commands.run_on_node_data("rejoin", file) for file in config]
    by_id = {each["id"]: each for report in reports for each in report.pop("unreplicated")}
    unreplicated = list(by_id.values())
    if form != "table":
        output.show({"nodes": reports, "unreplicated": unreplicated}, form=form)
    elif unreplicated:
        output.print_table(unreplicated[:_ROWS_MAX], _COLUMNS)
    output.print_status(
        f"the promoted cluster never received {output.pluralize(len(unreplicated), 'execution')}"
    )
    if unreplicated:
        output.print_status("to repair them, first run: molecule standby import --config FILE")
    for report in reports:
        output.print_status(
            f"{report['node']} joins as soon as it runs; its old data and the full list are in "
            f"{report['old_data']}, which erasures do not cover, so delete it when you are done"
        )
    if returned := sum(report["documents_returned"] for report in reports):
        output.print_status(
            f"returned {output.pluralize(returned, 'missing document')}; resume the held "
            "executions with `molecule execution release`"
        )


def import_executions(
    *,
    config: Annotated[Path, Parameter(help="The configuration file of a node that has rejoined.")],
    completed: Annotated[
        bool, Parameter(help="Import completed executions as open failures too.")
    ] = False,
    form: output.OutputOption = "table",
) -> None:
    """Add the executions that only the old primary had to the history, for `molecule repair`.

    Run this on the host of a node that has rejoined. It is safe to repeat.
    """
    from molecule.cli.install import offline_commands

    report = offline_commands.run_on_node_data("import", config, completed=completed)
    executions = report["executions"]
    if form != "table":
        output.show(report, form=form)
    elif executions:
        output.print_table(executions, ("id", "process", "outcome", "detail"))
    counts = Counter(each["outcome"] for each in executions)
    outcomes = ("imported", "recorded", "present", "skipped", "refused")
    output.print_status(", ".join(f"{counts[outcome]} {outcome}" for outcome in outcomes))
    if "interrupted" in report or counts["refused"]:
        raise Failure(
            "the import is incomplete; remove the cause and repeat the command",
            why=report.get("interrupted", "the list gives the reason for each refusal"),
        )
    if counts["imported"]:
        output.print_status(
            "nothing has run yet; after importing from every old replica, run: "
            "molecule repair --error imported"
        )
