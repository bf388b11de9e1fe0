"""Plan and redrive the corrected rows of a file, one after another."""

import re
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from molecule.cli.client import output, saved_sheets
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.bulk_actions import BulkOptions, open_dead_letters, polling_accepted_work
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import CommonOptions, confirm
from molecule.cli.client.polling import pause
from molecule.cli.repair import correction_sheet
from molecule.cli.repair.correction_sheet import Correction, Sheet
from molecule.client import operations, routes
from molecule.model.codec import lossless_json
from molecule.model.runtime.execution_states import PARKED, TERMINAL

if TYPE_CHECKING:
    from molecule.model.responses.dead_letters import DeadLetter

_POLL_INTERVAL_S: Final = 0.1
_POLLS_MAX: Final = 600
_COLUMNS: Final = ("row", "dead_letter", "outcome", "execution")


def apply_file(
    file: Path,
    execution: str,
    *,
    accepted: Collection[str],
    options: Mapping[str, Any],
    how: BulkOptions,
    shared: CommonOptions,
) -> int:
    """Redrive the changed rows. Return 1 unless each of them has completed."""
    try:
        sheet = correction_sheet.read(file.read_bytes(), str(file))
    except OSError as error:
        raise saved_sheets.refusal(str(file), str(error.strerror)) from None
    with shared.cluster() as cluster:
        changed = _open_corrections(cluster, sheet, execution, accepted)[: how.max or None]
        items = [_plan(cluster, one, options) for one in changed]
        ready = [pair for pair in zip(changed, items, strict=True) if not pair[1]["refused"]]
        if ready and not how.plan:
            confirm(f"Redrive {output.pluralize(len(ready), 'row')}?", assume_yes=how.yes)
            _run(cluster, ready, options)
    output.show({"items": items}, form=shared.output, columns=_COLUMNS)
    is_done = how.plan or all(item["outcome"] == "completed" for item in items)
    return ExitCode.DONE if is_done else ExitCode.FAILED


def _open_corrections(
    cluster: ClusterClient, sheet: Sheet, execution: str, accepted: Collection[str]
) -> list[Correction]:
    execution = execution or _execution_of(cluster, sheet)
    content: bytes = cluster.request(operations.rejected_rows_request(execution, "jsonl")).value
    exported = list(map(lossless_json.loads_stored, content.splitlines()))
    changed = correction_sheet.corrections(sheet, exported, accepted)
    if not changed:
        raise saved_sheets.refusal(sheet.file, "no row differs from the export; save your edits")
    open_ids = {one["id"] for one in open_dead_letters(cluster, {"execution": execution})}
    for one in changed:
        if one.dead_letter not in open_ids:
            output.print_status(f"row {one.row}: skipped, as it was already redriven or discarded")
    if unchanged := open_ids - {one.dead_letter for one in changed}:
        output.print_status(f"rows without a correction, which stay open: {len(unchanged)}")
    return [one for one in changed if one.dead_letter in open_ids]


def _execution_of(cluster: ClusterClient, sheet: Sheet) -> str:
    # The dead letter of a trigger names no execution.
    rows = (row for row in sheet.rows.values() if row.get("step") != "trigger")
    names = (row["dead_letter"].strip(" '").replace(",", ".") for row in rows)
    # The longest ID is the least likely to have lost trailing zeros.
    name = max((one for one in names if re.fullmatch(r"\d+\.\d+(@\S+)?", one)), key=len, default="")
    try:
        if name:
            call = routes.GET_DEAD_LETTER.request(f"show {name}", name)
            return cluster.request(call).value["execution"]
    except Failure as failure:
        if failure.problem != "not_found":
            raise
    raise saved_sheets.refusal(
        sheet.file, "its execution is unknown; run `molecule repair EXECUTION --corrections FILE`"
    )


def _redrive(cluster: ClusterClient, one: Correction, options: Mapping[str, Any]) -> "DeadLetter":
    body = {**options, "document": one.document, "show": False}
    call = routes.REDRIVE_DEAD_LETTER.request(f"redrive row {one.row}", one.dead_letter, body=body)
    return cluster.request(call).value


def _plan(cluster: ClusterClient, one: Correction, options: Mapping[str, Any]) -> dict[str, Any]:
    plan: Mapping[str, Any] = _redrive(cluster, one, {**options, "plan": True})["plan"] or {}
    way = f"refused: {plan['refused']}" if plan["refused"] else f"from step {plan['begins_at']}"
    output.print_status(f"row {one.row}: {one.changes} ({way})")
    if warning := plan.get("warning"):
        output.print_status(f"  warning: {warning}")
    item = {"row": one.row, "dead_letter": one.dead_letter, "changes": one.changes, **plan}
    return item | {"outcome": "refused" if plan["refused"] else "not started", "execution": ""}


def _run(
    cluster: ClusterClient,
    ready: Sequence[tuple[Correction, dict[str, Any]]],
    options: Mapping[str, Any],
) -> None:
    """Record each outcome in its item. A row starts when the previous one has finished."""
    for one, item in ready:
        try:
            name = _redrive(cluster, one, options)["redriven_as"] or ""
        except Failure as failure:
            failure.then = f"{failure.then}\nrepeat the command; it skips the redriven rows".strip()
            raise
        with polling_accepted_work(f"molecule why {name}"):
            item.update(execution=name, outcome=_outcome(cluster, name))
        if item["outcome"] == "unfinished":
            output.print_status(f"{name} has not finished; repeat the command when it has")
            return


def _outcome(cluster: ClusterClient, name: str) -> str:
    for _ in range(_POLLS_MAX):
        call = routes.GET_EXECUTION.request(f"follow {name}", name, query={"fresh": "true"})
        view = cluster.request(call).value
        if view["state"] in TERMINAL:
            has_errors = view["dead_letters"] or view.get("caught_errors")
            return "failed again" if has_errors or view["state"] != "COMPLETED" else "completed"
        if view["state"] in PARKED:
            break
        pause(_POLL_INTERVAL_S)
    return "unfinished"
