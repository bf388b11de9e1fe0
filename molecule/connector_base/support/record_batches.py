"""Turn a document into the records of a batch write, and report the records that failed.

A document is one record or a list of records. A single record that fails raises a data error, so
`on_error` and `try` apply. In a list, the failed records become dead letters and the rest continue.
A dead letter holds the list's original item, so that a redrive can run the step on it.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.contract import FailedRecord, Receipt, Reply, Request, StepContext
from molecule.component.mappings import named_fields
from molecule.component.mappings.empty_fields import cleared
from molecule.component.spec import Field
from molecule.expression.expression import data_error
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

VALUES: Final = Field.mapping(
    "Map of field names to expressions, evaluated for the document, or for each item if the "
    "document is a list. Defaults to the fields of the document or item.",
    required=False,
)
PARTIAL: Final = named_fields.PARTIAL

Entry = Mapping[str, Any]
"""One record of a request: its `position`, its `input`, and the `record` to send or an `error`."""


class RecordReader:
    """Builds the entries of a request.

    `convert` returns a record as the target expects it, or raises a data error. If the step
    `updates` records, a mapped field without a value is null. Such a step should have the field
    `PARTIAL`, and declare the reader's `named_fields` as its own.
    """

    def __init__(
        self,
        config: Config,
        convert: Callable[[dict[str, Any]], Any],
        *,
        records_max: int,
        updates: bool = False,
    ) -> None:
        self._updates = updates
        self.named_fields = named_fields.NamedFields.of(config, "values") if updates else None
        self._values = config.expressions("values") if config.has("values") else None
        self._convert = convert
        self._records_max = records_max

    def request(self, target: str, document: Document, context: StepContext) -> Request:
        """Return a request whose body has the `entries`, and `is_list` for a list of records."""
        is_list = isinstance(document.value, list)
        items = document.value if is_list else [document.value]
        if len(items) > self._records_max:
            raise data_error(
                f"the list has {len(items)} records, but this step takes at most "
                f"{self._records_max}; split it into smaller lists"
            )
        entries = []
        for position, item in enumerate(items):
            entry = {"position": position, "input": item}
            try:
                entry["record"] = self._record(item, document, context)
            except StepError as error:
                if not is_list or error.error_class is not ErrorClass.DATA:
                    raise
                entry["error"] = error.message
            entries.append(entry)
        return Request(target, {"is_list": is_list, "entries": entries})

    def _record(self, item: Any, document: Document, context: StepContext) -> Any:
        types = document.types
        if self._values is not None:
            given = document.with_value(item, types)
            item, types = self._values.typed(given, context.names)
            if self.named_fields is not None:
                item, types = self.named_fields.marked(item, types, given, context)
        if self._updates:
            item = cleared(item, types)
        if not isinstance(item, dict) or not item:
            raise data_error("a record must be an object with at least one field", field="values")
        if binary := [name for name, value in item.items() if isinstance(value, bytes)]:
            raise data_error(f"{binary[0]}: bytes cannot be sent; encode them as base64")
        return self._convert(item)


def split_invalid(request: Request) -> tuple[list[Entry], list[FailedRecord]]:
    """Return the entries that can be sent, and the failures of the others."""
    entries = request.body["entries"]
    invalid = [
        failure(each, "invalid_record", each["error"]) for each in entries if "error" in each
    ]
    return [each for each in entries if "error" not in each], invalid


def next_batch(body: Any, size: int) -> tuple[list[Entry], list[Entry]]:
    """Return the valid entries that a request sends, which may be none, and the remaining ones.

    The first entry's `batch_size` replaces `size`.
    """
    entries = [each for each in body["entries"] if "error" not in each]
    count = body.get("limit", entries[0].get("batch_size", size) if entries else 0)
    return entries[:count], entries[count:]


def failure(entry: Entry, code: str, message: str) -> FailedRecord:
    """Return the failure of one entry."""
    return FailedRecord(entry["position"], entry["input"], code, message)


def batch_reply(
    request: Request,
    results: Sequence[Any],
    failed: Sequence[FailedRecord],
    remaining: Sequence[Entry] = (),
    *,
    delay_ms: int = 0,
    accepted: int | None = None,
    skipped: int = 0,
) -> Reply:
    """Return the reply to one batch, with a further request for the `remaining` entries.

    `accepted` and `skipped` are the target's own counts, as in `Receipt`.
    """
    if failed and not request.body["is_list"]:
        raise StepError(
            f"{request.target}: {failed[0].message}",
            error_class=ErrorClass.DATA,
            error_code=failed[0].code,
        )
    written = request.body.get("written", 0) + len(results)
    rejected = request.body.get("rejected", 0) + len(failed)
    progress = {"entries": list(remaining), "written": written, "rejected": rejected}
    body = {name: one for name, one in request.body.items() if name != "limit"}
    settled = len(request.body["entries"]) - len(remaining)
    return Reply(
        tuple(results),
        f"{request.target}: {written} written, {rejected} failed",
        next_request=Request(request.target, body | progress) if remaining else None,
        failed_records=tuple(failed),
        next_delay_ms=delay_ms,
        receipt=None if accepted is None else Receipt(settled, accepted, skipped),
    )
