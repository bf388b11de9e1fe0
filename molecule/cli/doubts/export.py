"""The `molecule execution doubts` command, which lists in-doubt effects or writes them as CSV."""

import base64
import contextlib
import os
from collections.abc import Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import Annotated, Any, Final

from cyclopts import Parameter

from molecule.cli.client import output
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions, non_empty
from molecule.cli.doubts import answer_sheet
from molecule.client import routes
from molecule.model.runtime import execution_labels

View = Mapping[str, Any]

_COLUMNS: Final = (
    "execution",
    "process",
    "step",
    "record",
    "idempotency_key",
    "effect_key",
    "sent_after",
)
_PAGE_SIZE: Final = 50
"""Small, because each execution can have a thousand doubts."""


def doubts(
    *,
    process: Annotated[str, Parameter(help="Include only this process.")] = "",
    environment: Annotated[str, Parameter(help="Include only this environment.")] = "",
    csv: Annotated[
        Path | None, Parameter(help="New CSV file to write, for `execution resolve --file`.")
    ] = None,
    requests: Annotated[
        bool, Parameter(help="Include each recorded request.", negative="")
    ] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """List the in-doubt effects that wait for an answer, or export them for a spreadsheet."""
    filters = non_empty(process=process, environment=environment)
    with shared.cluster() as cluster:
        rows = [
            _row(execution, doubt)
            for execution in reversed(list(executions_in_doubt(cluster, filters)))
            for doubt in execution["doubts"]
        ]
        if requests:
            for row in rows:
                row["request"] = _request_body(cluster, row)
    if csv is None:
        columns = (*_COLUMNS, "request") if requests else _COLUMNS
        output.show({"items": rows}, form=shared.output, columns=columns)
        return
    try:
        with open(csv, "xb", opener=partial(os.open, mode=0o600)) as stream:
            stream.write(answer_sheet.encode(rows))
    except OSError as error:
        raise Failure(
            f"cannot create {csv}: {error.strerror}",
            hint="choose a new file; an existing one is kept, because it may contain answers",
            code=ExitCode.WRONG_USAGE,
        ) from None
    output.print_status(f"wrote {output.pluralize(len(rows), 'doubt')} to {csv}")
    if rows:
        output.print_status(
            "check the target, write done, not_done, fail or ask in the column `answer`, and run: "
            f"molecule execution resolve --file {csv}"
        )


def executions_in_doubt(cluster: ClusterClient, filters: Mapping[str, str]) -> Iterator[View]:
    """Yield every matching IN_DOUBT execution, newest first, including child executions."""
    query = {**filters, "state": "IN_DOUBT", "limit": str(_PAGE_SIZE)}
    while True:
        page = cluster.request(routes.LIST_EXECUTIONS.request("list doubts", query=query)).value
        yield from page["items"]
        if not page["next"]:
            return
        query = {**query, "cursor": page["next"]}


def identify(execution: View, doubt: View) -> str:
    """Return a doubt's ID. Raises `Failure` if the response does not identify the doubt."""
    if doubt["effect_key"].startswith("[redacted"):
        raise Failure(
            f"the effect keys of process {execution['process']} are hidden from you",
            hint="ask an administrator for the permission payload.read",
        )
    if execution["state"] == "IN_DOUBT" and "occurrence" not in doubt:
        raise Failure(
            "the node's version cannot tell a doubt from a later one of the same effect",
            hint="upgrade the cluster, or resolve each execution by its ID",
        )
    return answer_sheet.doubt_id(execution["id"], doubt["effect_key"], doubt.get("occurrence", ""))


def _row(execution: View, doubt: View) -> dict[str, str]:
    return {
        **{f"track.{name}": value for name, value in execution_labels.label(execution).items()},
        **{name: execution[name] for name in ("idempotency_key", "environment", "process")},
        **{name: doubt[name] for name in ("step", "target", "effect_key", "document")},
        "sent_after": output.format_timestamp(doubt["sent_after_ms"]),
        "check_after": output.format_timestamp(doubt["answer_not_before_ms"]),
        "has_verify": "yes" if doubt["verifiable"] else "no",
        "execution": execution["id"],
        "record": doubt.get("record", ""),
        "doubt": identify(execution, doubt),
    }


def _request_body(cluster: ClusterClient, row: Mapping[str, str]) -> str:
    call = routes.GET_IN_DOUBT_REQUEST.request(
        "read an in-doubt request", row["execution"], query={"effect": row["effect_key"]}
    )
    request = cluster.request(call).value
    if request["outcome"] != "found":
        return f"[{request['outcome']}]"
    return output.json_line(_readable(request["sent"]))


def _readable(value: Any) -> Any:
    """Replace Base64 content with its text, so that a person can search it."""
    match value:
        case {"$bytes": str(encoded)}:
            with contextlib.suppress(ValueError):
                return base64.b64decode(encoded).decode()
        case dict():
            return {name: _readable(item) for name, item in value.items()}
        case list():
            return list(map(_readable, value))
    return value
