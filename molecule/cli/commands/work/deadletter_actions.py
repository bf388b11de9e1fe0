"""The `molecule deadletter redrive` and `discard` commands.

When filters are given instead of an ID, the cluster runs a bulk action that resolves each matching
dead letter once, oldest first.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final

from cyclopts import Parameter

from molecule.cli.client import bulk_actions as for_many
from molecule.cli.client import input_documents, output
from molecule.cli.client.api_client import ApiRequest, ClusterClient
from molecule.cli.client.bulk_actions import DEFAULT_BULK_OPTIONS, BulkOptions
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import (
    SHARED,
    CommonOptions,
    Overwrite,
    RunVersion,
    confirm,
    consent,
    non_empty,
)
from molecule.cli.commands.work.deadletter import ALL, DeadLetterFilter, app
from molecule.client import routes
from molecule.client.routes import Route

if TYPE_CHECKING:
    from molecule.model.responses.dead_letters import DeadLetter, DeadLetterHead

_GROUP_FIELDS: Final = ("process", "step", "error_class", "error_code")
_PLAN_COLUMNS: Final = (*_GROUP_FIELDS, "letters", "begins_at", "refused")

DeadLetterId = Annotated[
    str,
    Parameter(
        help="Dead letter ID. Omit it to act on all open dead letters that match the filters."
    ),
]


@dataclass(frozen=True, slots=True)
class _Resolution:
    """The action to apply to each dead letter, and its request body."""

    route: "Route[DeadLetter]"
    body: Mapping[str, Any]

    def request_for(self, dead_letter_id: str) -> "ApiRequest[DeadLetter]":
        """Return the idempotent request that resolves one dead letter."""
        action = f"{self.route.verb} {dead_letter_id}"
        return self.route.request(action, dead_letter_id, body=dict(self.body))


@app.command
def discard(
    dead_letter: DeadLetterId = "",
    *,
    reason: Annotated[str, Parameter(help="Reason for discarding, stored with the dead letter.")],
    which: DeadLetterFilter = ALL,
    many: BulkOptions = DEFAULT_BULK_OPTIONS,
    shared: CommonOptions = SHARED,
) -> int:
    """Discard one dead letter, or all that match the filters.

    A discarded dead letter can no longer be redriven, and releases its concurrency key. It is
    stored until its retention period ends.
    """
    resolution = _Resolution(routes.DISCARD_DEAD_LETTER, {"reason": reason})
    return _resolve(dead_letter, resolution, which, many, shared)


@app.command
def redrive(
    dead_letter: DeadLetterId = "",
    *,
    document: Annotated[
        str | None, Parameter(name="--input", help="Replacement document as JSON.")
    ] = None,
    file: Annotated[
        Path | None,
        Parameter(
            name=["--file", "-f"],
            allow_leading_hyphen=True,
            help=("Read the replacement document from this file, or from standard input with `-`."),
        ),
    ] = None,
    from_: Annotated[
        str,
        Parameter(
            name="--from",
            help="Step to start at, or `/` for the first step. Default: the step that failed.",
        ),
    ] = "",
    version: RunVersion = "",
    repeat: Annotated[
        bool, Parameter(help="Allow `once` effects, which normally never repeat, to happen again.")
    ] = False,
    overwrite: Overwrite = False,
    skip: Annotated[
        tuple[str, ...], Parameter(help="Leave out this write, because it is done or outdated.")
    ] = (),
    reason: Annotated[
        str, Parameter(help="Reason for the redrive, stored with the dead letter.")
    ] = "",
    which: DeadLetterFilter = ALL,
    many: BulkOptions = DEFAULT_BULK_OPTIONS,
    shared: CommonOptions = SHARED,
) -> int:
    """Reprocess one dead letter, or all that match the filters, as new executions.

    For a single dead letter, --input or --file can supply a corrected document.
    """
    body: dict[str, Any] = non_empty(version=version, reason=reason)
    if from_:
        body["from"] = from_
    body |= consent(repeat=repeat, overwrite=overwrite)
    if skip:
        body["skip"] = list(skip)
    if document is not None or file is not None:
        if not dead_letter:
            raise Failure(
                "a replacement document can be used with only one dead letter",
                hint="pass a dead letter ID, or omit --input and --file",
                code=ExitCode.WRONG_USAGE,
            )
        body["document"] = input_documents.read_value(document, file)
    return _resolve(dead_letter, _Resolution(routes.REDRIVE_DEAD_LETTER, body), which, many, shared)


def _resolve(
    dead_letter_id: str,
    resolution: _Resolution,
    which: DeadLetterFilter,
    many: BulkOptions,
    shared: CommonOptions,
) -> int:
    query, action = which.query(), resolution.route.verb
    if bool(dead_letter_id) == bool(query):
        raise Failure(
            f"{action} needs either one dead letter ID or filter options",
            hint=f"see: molecule deadletter {action} --help",
            code=ExitCode.WRONG_USAGE,
        )
    with shared.cluster() as cluster:
        if dead_letter_id and not many.plan:
            confirm(
                f"{action.capitalize()} {dead_letter_id}?",
                assume_yes=many.yes or action == "redrive",
            )
            answer = cluster.request(resolution.request_for(dead_letter_id))
            output.show(answer.value, form=shared.output)
            return ExitCode.DONE
        if many.plan:
            matches = (
                [_fetch_one(cluster, dead_letter_id)]
                if dead_letter_id
                else for_many.open_dead_letters(cluster, query)
            )
            output.print_status(f"would {action}:")
            kinds = _plan_groups(cluster, resolution, matches)
            output.show({"items": kinds}, form=shared.output, columns=_PLAN_COLUMNS)
            for warning in dict.fromkeys(one["warning"] for one in kinds if one.get("warning")):
                output.print_status(f"warning: {warning}")
            return ExitCode.DONE
    reason = str(resolution.body.get("reason", ""))
    options = {name: value for name, value in resolution.body.items() if name != "reason"}
    return for_many.run_bulk_action(action, query, many, shared, reason=reason, options=options)


def _fetch_one(cluster: ClusterClient, dead_letter_id: str) -> "DeadLetterHead":
    call = routes.GET_DEAD_LETTER.request(f"show {dead_letter_id}", dead_letter_id)
    return cluster.request(call).value


def _plan_groups(
    cluster: ClusterClient, resolution: _Resolution, dead_letters: "list[DeadLetterHead]"
) -> list[dict[str, Any]]:
    """Group dead letters by process, step and error, and count each group.

    For a redrive, each group also gets the redrive plan of its oldest dead letter.
    """
    count: Counter[tuple[str, ...]] = Counter()
    oldest: dict[tuple[str, ...], str] = {}
    for record in dead_letters:
        kind = tuple(record[name] for name in _GROUP_FIELDS)
        count[kind] += 1
        oldest.setdefault(kind, record["id"])
    groups = []
    for kind, number in count.most_common():
        group = {**dict(zip(_GROUP_FIELDS, kind, strict=True)), "letters": number}
        if resolution.route is routes.REDRIVE_DEAD_LETTER:
            call = _Resolution(resolution.route, {**resolution.body, "plan": True}).request_for(
                oldest[kind]
            )
            group |= cluster.request(call).value["plan"] or {}
        groups.append(group)
    return groups
