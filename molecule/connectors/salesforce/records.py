"""The operations that write records through sObject Collections, 200 per request."""

import re
from typing import Any, Final

from molecule import sdk
from molecule.connectors.salesforce import soql
from molecule.connectors.salesforce.client import (
    ERRORS,
    MAINTENANCE,
    Salesforce,
    describe_errors,
    in_maintenance,
)
from molecule.sdk.http import Response, unexpected_response
from molecule.sdk.record_batches import (
    PARTIAL,
    VALUES,
    KeyedBatches,
    RecordReader,
    batch_reply,
    failure,
    next_batch,
    split_invalid,
)

OBJECT: Final = sdk.Field.text("API name of the object, such as `Account` or `Invoice__c`.")
ASSIGN_HEADER: Final = "Sforce-Auto-Assign"
ASSIGNMENT_RULES: Final = sdk.Field.choice(
    "Whether to `apply` or `skip` the "
    "[assignment rules](../connectors/salesforce.md#assignment-rules) of leads and cases. "
    "By default, an update skips them, and a create or an upsert applies them.",
    ("apply", "skip"),
    required=False,
)
PER_REQUEST: Final = 200
_RECORDS_MAX: Final = 5_000
_LOCKED: Final = "UNABLE_TO_LOCK_ROW"
_LOCK_RETRIES_MAX: Final = 3
_LOCK_DELAY_MS: Final = 1_000
_ID: Final = re.compile(r"[A-Za-z0-9]{15}([A-Za-z0-9]{3})?")
_EXAMPLE_ID: Final = "001000000000001AAA"
_REPEATED: Final = "The requests after the last checkpoint are sent again with the same values."


def _spec(
    action: str,
    summary: str,
    across_failover: str,
    record: dict[str, Any],
    *,
    fields: dict[str, sdk.Field] | None = None,
    settings: str = "",
) -> sdk.Spec:
    body = {"is_list": False, "entries": [{"position": 0, "input": record, "record": record}]}
    rules = {} if action == "delete" else {"assignment_rules": ASSIGNMENT_RULES}
    partial = {"partial": PARTIAL} if action in ("update", "upsert") else {}
    return sdk.Spec(
        title="Create or update records" if action == "upsert" else f"{action.title()} records",
        summary=summary,
        fields={"object": OBJECT, **(fields or {}), "values": VALUES, **partial, **rules},
        effect=None,
        connection=True,
        errors=f"{ERRORS} data: a rejected record. In a list, it becomes a dead letter instead.",
        across_failover=across_failover,
        example=sdk.Example(
            config=f"{{type: salesforce.{action}, connection: crm, object: Account{settings}}}",
            given=(record,),
            gives=((f"{action} Account", body),),
        ),
    )


def require_field(record: dict[str, Any], name: str) -> Any:
    """Return the value that identifies a record. Salesforce ignores the case of field names."""
    value = next((item for key, item in record.items() if key.lower() == name.lower()), None)
    if value is None or value == "":
        raise sdk.data_error(f"{name}: has no value, but it identifies the record", field=name)
    return value


def require_id(record: dict[str, Any]) -> str:
    """Return the `Id` of a record, or raise a data error."""
    value = require_field(record, "Id")
    if not isinstance(value, str) or not _ID.fullmatch(value):
        raise sdk.data_error("Id: must be a Salesforce id of 15 or 18 characters", field="Id")
    return value


def assignment_headers(config: sdk.Config) -> dict[str, str]:
    """Return the header for a step's `assignment_rules`, if it sets them."""
    if "assignment_rules" not in config or not config.has("assignment_rules"):
        return {}
    return {ASSIGN_HEADER: "TRUE" if config.text("assignment_rules") == "apply" else "FALSE"}


def update_headers(client: Salesforce) -> dict[str, str]:
    """Return an update's default header. The rules would change an owner that it does not name."""
    return {} if client.has_header(ASSIGN_HEADER) else {ASSIGN_HEADER: "FALSE"}


def collection_body(object_: str, records: list[Any]) -> dict[str, Any]:
    """Return the body of a request that writes each record independently."""
    # Salesforce needs `attributes` before the fields, and the document must not replace it.
    attributes = {"attributes": {"type": object_}}
    return {"allOrNone": False, "records": [attributes | each | attributes for each in records]}


def _short_id(id_: str) -> str:
    """Return an id without the three characters that only encode the case of the others."""
    return id_[:15]


class _CollectionWrite:
    """Writes a record or a list of records. The result is one `{id, created}` per record."""

    effect = sdk.Effect.IDEMPOTENT
    default_output = "keep"
    _action: str
    _method = "PATCH"
    _path = "/composite/sobjects"
    _records_max = _RECORDS_MAX

    def __init__(self, config: sdk.Config) -> None:
        self._object = soql.check_name(config.text("object"), "object")
        updates = self._action in ("update", "upsert")
        self._reader = RecordReader(
            config, self._checked, records_max=self._records_max, updates=updates
        )
        self.named_fields = self._reader.named_fields
        self._headers = assignment_headers(config)

    def _keyed(self, kind: sdk.WriteKind, key: str, config: sdk.Config) -> sdk.Writes:
        canonical = _short_id if key.lower() == "id" else str
        return KeyedBatches(kind, key, PER_REQUEST, canonical).writes(self._object, config)

    def _checked(self, record: dict[str, Any]) -> dict[str, Any]:
        return record

    def prepare(self, document: sdk.Document, context: sdk.StepContext) -> sdk.Request:
        """Build the records."""
        return self._reader.request(f"{self._action} {self._object}", document, context)

    async def perform(
        self, client: Salesforce, request: sdk.Request, call: sdk.CallContext
    ) -> sdk.Reply:
        """Send the next records. Those that another transaction had locked are sent again."""
        _, failed = split_invalid(request)
        batch, remaining = next_batch(request.body, PER_REQUEST)
        if not batch:
            return batch_reply(request, (), failed, remaining, accepted=0)
        response = await self._send(client, [entry["record"] for entry in batch], call)
        outcomes = await response.json(list)
        if len(outcomes) != len(batch):
            raise unexpected_response()
        results, locked = [], []
        for entry, outcome in zip(batch, outcomes, strict=True):
            code, message = describe_errors(outcome.get("errors") or [])
            tries = entry.get("tries", 0)
            if outcome["success"] or self._is_already_done(code):
                created = outcome.get("created", self._action == "create")
                results.append({"id": outcome.get("id"), "created": created})
            elif code == MAINTENANCE and not any(one["success"] for one in outcomes):
                raise in_maintenance(message)
            elif code == MAINTENANCE and self.effect is not sdk.Effect.ONCE:
                locked.append(entry)  # The next request finds the org read-only, and waits.
            elif code == _LOCKED and not request.body["is_list"]:
                raise sdk.StepError(
                    message, error_class=sdk.ErrorClass.TRANSIENT_DEFINITE, error_code=code
                )
            # All requests of a `once` step share one intent, so a second request that failed
            # definitely would repeat the first.
            elif (
                code == _LOCKED and tries < _LOCK_RETRIES_MAX and self.effect is not sdk.Effect.ONCE
            ):
                locked.append({**entry, "tries": tries + 1})
            else:
                failed.append(failure(entry, code, message))
        accepted = sum(bool(outcome["success"]) for outcome in outcomes)
        delay_ms = _LOCK_DELAY_MS if locked else 0
        return batch_reply(
            request,
            results,
            failed,
            [*locked, *remaining],
            delay_ms=delay_ms,
            accepted=accepted,
            skipped=len(results) - accepted,
        )

    async def _send(
        self, client: Salesforce, records: list[Any], call: sdk.CallContext
    ) -> Response:
        body = collection_body(self._object, records)
        headers = (update_headers(client) if self._action == "update" else {}) | self._headers
        return await client.request(self._method, client.root + self._path, call, body, headers)

    def _is_already_done(self, code: str) -> bool:
        return self._action == "delete" and code == "ENTITY_IS_DELETED"


@sdk.operation(
    "salesforce.upsert",
    _spec(
        "upsert",
        "Create or update a Salesforce record, or a list of records, by an external id.",
        _REPEATED,
        {"Number__c": "C-7", "Name": "Acme"},
        fields={"external_id": sdk.Field.text("The external id field that identifies a record.")},
        settings=", external_id: Number__c",
    ),
)
class SalesforceUpsert(_CollectionWrite, sdk.Capabilities, standard=True):
    """Upserts records."""

    _action = "upsert"

    def __init__(self, config: sdk.Config) -> None:
        super().__init__(config)
        self._external_id = soql.check_name(config.text("external_id"), "external_id")
        self._path = f"/composite/sobjects/{self._object}/{self._external_id}"
        self.writes = self._keyed(sdk.WriteKind.OVERWRITE, self._external_id, config)

    def _checked(self, record: dict[str, Any]) -> dict[str, Any]:
        # An upsert by an empty `Id` would insert a record each time it is repeated.
        require_field(record, self._external_id)
        return record


@sdk.operation(
    "salesforce.create",
    _spec(
        "create",
        "Create a Salesforce record, or a list of up to 200 records.",
        "The request is sent again only if `verify` or an operator finds that it had no effect.",
        {"Name": "Acme"},
    ),
)
class SalesforceCreate(_CollectionWrite, sdk.Capabilities, standard=True):
    """Creates records with a single request."""

    writes = sdk.Writes(sdk.WriteKind.APPEND)
    effect = sdk.Effect.ONCE
    reports_items = True
    _action = "create"
    _method = "POST"
    _records_max = PER_REQUEST


@sdk.operation(
    "salesforce.update",
    _spec(
        "update",
        "Update a Salesforce record, or a list of records, by `Id`.",
        _REPEATED,
        {"Id": _EXAMPLE_ID, "Name": "Acme"},
    ),
)
class SalesforceUpdate(_CollectionWrite, sdk.Capabilities, standard=True):
    """Updates records."""

    _action = "update"

    def __init__(self, config: sdk.Config) -> None:
        super().__init__(config)
        self.writes = self._keyed(sdk.WriteKind.OVERWRITE, "Id", config)

    def _checked(self, record: dict[str, Any]) -> dict[str, Any]:
        require_id(record)
        return record


@sdk.operation(
    "salesforce.delete",
    _spec(
        "delete",
        "Delete a Salesforce record, or a list of records, by `Id`.",
        "The request is sent again. A record that is already deleted counts as a success.",
        {"Id": _EXAMPLE_ID},
    ),
)
class SalesforceDelete(_CollectionWrite, sdk.Capabilities, standard=True):
    """Moves records to the recycle bin."""

    _action = "delete"

    def __init__(self, config: sdk.Config) -> None:
        super().__init__(config)
        self.writes = self._keyed(sdk.WriteKind.DELETE, "Id", config)

    def _checked(self, record: dict[str, Any]) -> dict[str, Any]:
        return {"Id": require_id(record)}

    async def _send(
        self, client: Salesforce, records: list[Any], call: sdk.CallContext
    ) -> Response:
        ids = ",".join(record["Id"] for record in records)
        path = f"{client.root}{self._path}?ids={ids}&allOrNone=false"
        return await client.request("DELETE", path, call)
