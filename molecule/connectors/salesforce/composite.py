"""The `salesforce.composite` operation, which writes related records with one request.

Salesforce expands `@{...}` in every value of a composite request. References are therefore written
as `links`, and a value that contains `@{` is refused.
"""

from typing import Any, Final
from urllib.parse import quote

from molecule import sdk
from molecule.connectors.salesforce import soql
from molecule.connectors.salesforce.client import (
    ERRORS,
    MAINTENANCE,
    Salesforce,
    describe_errors,
    in_maintenance,
)
from molecule.connectors.salesforce.records import (
    ASSIGNMENT_RULES,
    assignment_headers,
    require_field,
    require_id,
    update_headers,
)
from molecule.sdk.http import unexpected_response

WRITES_MAX: Final = 25
_METHODS: Final = {"create": "POST", "upsert": "PATCH", "update": "PATCH", "delete": "DELETE"}
_KEYS: Final = ("name", "action", "object", "external_id", "values", "links")
_EXAMPLE: Final = {"name": "acme", "action": "create", "object": "Account", "values": {"Name": "A"}}


@sdk.operation(
    "salesforce.composite",
    sdk.Spec(
        title="Write related records",
        summary="Write a list of up to 25 related Salesforce records with one request.",
        fields={
            "all_or_none": sdk.Field.boolean(
                "Roll back all writes if one fails. If false, each failed write becomes a dead "
                "letter.",
                default=True,
            ),
            "assignment_rules": ASSIGNMENT_RULES,
        },
        effect=None,
        connection=True,
        errors=f"{ERRORS} data: an invalid write, or a rejected one with `all_or_none`.",
        across_failover=(
            "The request is sent again only if `verify` or an operator finds that it had no effect."
        ),
        example=sdk.Example(
            config="{type: salesforce.composite, connection: crm}",
            given=([_EXAMPLE],),
            gives=(("composite: acme", [_EXAMPLE]),),
        ),
    ),
)
class SalesforceComposite(sdk.Capabilities, standard=True):
    """The result maps the name of each successful write to its record's id."""

    writes = sdk.Writes(sdk.WriteKind.UNKNOWN, hides_keys=True)
    effect = sdk.Effect.ONCE
    reports_items = True
    default_output = "keep"

    def __init__(self, config: sdk.Config) -> None:
        self._all_or_none = config.boolean("all_or_none")
        self._headers = assignment_headers(config)

    def prepare(self, document: sdk.Document, context: sdk.StepContext) -> sdk.Request:
        """Validate the writes."""
        del context
        writes = document.value if isinstance(document.value, list) else [document.value]
        if not 0 < len(writes) <= WRITES_MAX:
            raise sdk.data_error(f"the list must have 1 to {WRITES_MAX} writes, not {len(writes)}")
        actions: dict[str, str] = {}
        for position, write in enumerate(writes):
            try:
                _check(write, actions)
                _subrequest(write, "")
            except sdk.StepError as error:
                raise sdk.data_error(f"write {position + 1}: {error.message}") from None
            actions[write["name"]] = write["action"]
        return sdk.Request(f"composite: {', '.join(actions)}", writes)

    async def perform(
        self, client: Salesforce, request: sdk.Request, call: sdk.CallContext
    ) -> sdk.Reply:
        """Send the writes and sort their outcomes."""
        writes = request.body
        subrequests = [_subrequest(write, client.root) for write in writes]
        for write, subrequest in zip(writes, subrequests, strict=True):
            default = update_headers(client) if write["action"] == "update" else {}
            if headers := client.subrequest_headers(default, self._headers):
                subrequest["httpHeaders"] = headers
        body = {"allOrNone": self._all_or_none, "compositeRequest": subrequests}
        response = await client.request("POST", f"{client.root}/composite", call, body)
        outcomes = (await response.json()).get("compositeResponse", [])
        if len(outcomes) != len(writes):
            raise unexpected_response()
        ids: dict[str, str] = {}
        failed = []
        for position, (write, outcome) in enumerate(zip(writes, outcomes, strict=True)):
            result = outcome["body"] or {}
            if isinstance(result, list):
                result = {"success": False, "errors": result}
            if outcome["httpStatusCode"] in range(200, 300) and result.get("success", True):
                ids[write["name"]] = result.get("id") or _known_id(write)
                continue
            code, message = describe_errors(result.get("errors") or [])
            message = f"{write['name']}: {message}"
            failed.append(sdk.FailedRecord(position, _with_ids(write, ids), code, message))
        is_rolled_back = not ids or any(one["httpStatusCode"] >= 300 for one in outcomes)
        read_only = next((each for each in failed if each.code == MAINTENANCE), None)
        if read_only and (not ids or (self._all_or_none and is_rolled_back)):
            raise in_maintenance(f"{read_only.message}; nothing was written")
        if failed and self._all_or_none and is_rolled_back:
            cause = next((each for each in failed if each.code != "PROCESSING_HALTED"), failed[0])
            is_locked = cause.code == "UNABLE_TO_LOCK_ROW"
            error_class = sdk.ErrorClass.TRANSIENT_DEFINITE if is_locked else sdk.ErrorClass.DATA
            raise sdk.refused(f"{cause.message}; nothing was written", cause.code, error_class)
        detail = f"composite: {len(ids)} written, {len(failed)} failed"
        return sdk.Reply(
            (ids,), detail, failed_records=tuple(failed), receipt=sdk.Receipt(len(writes), len(ids))
        )


def _check(write: Any, earlier: dict[str, str]) -> None:
    if not isinstance(write, dict) or not write.keys() <= set(_KEYS):
        raise sdk.data_error(f"must be an object with no other fields than {', '.join(_KEYS)}")
    if str(write.get("action")) not in _METHODS:
        raise sdk.data_error(f"action: must be one of {', '.join(_METHODS)}")
    for key in ("name", "object", *(["external_id"] if write["action"] == "upsert" else [])):
        if not isinstance(write.get(key), str) or not soql.NAME.fullmatch(write[key]):
            raise sdk.data_error(f"{key}: must be a name of letters, digits and underscores")
    if write["name"] in earlier:
        raise sdk.data_error(f"name: an earlier write is also named {write['name']}")
    values, links = write.get("values"), write.get("links", {})
    if not isinstance(values, dict) or not isinstance(links, dict):
        raise sdk.data_error("values and links must be objects")
    if b"@{" in sdk.encode_value(values):
        raise sdk.data_error("values: Salesforce would read `@{` as a reference; use `links`")
    for field, name in links.items():
        if earlier.get(str(name)) not in ("create", "upsert"):
            raise sdk.data_error(f"links.{field}: must name an earlier create or upsert")


def _subrequest(write: dict[str, Any], root: str) -> dict[str, Any]:
    action, values = write["action"], write["values"]
    url, key = f"{root}/sobjects/{write['object']}", ""
    if action == "upsert":
        key = write["external_id"]
        url += f"/{key}/{quote(str(require_field(values, key)), safe='').replace('.', '%2E')}"
    elif action != "create":
        key = "Id"
        url += f"/{require_id(values)}"
    subrequest: dict[str, Any] = {"method": _METHODS[action], "url": url}
    if action != "delete":
        # Salesforce rejects a body that repeats the field in the URL.
        fields = {name: value for name, value in values.items() if name.lower() != key.lower()}
        links = {field: f"@{{{name}.id}}" for field, name in write.get("links", {}).items()}
        subrequest["body"] = fields | links
    return subrequest | {"referenceId": write["name"]}


def _known_id(write: dict[str, Any]) -> str:
    return require_id(write["values"]) if write["action"] in ("update", "delete") else ""


def _with_ids(write: dict[str, Any], ids: dict[str, str]) -> dict[str, Any]:
    """Replace the links to successful writes with their ids, so that the write can be redriven."""
    links = write.get("links", {})
    return write | {
        "values": write["values"] | {field: ids[to] for field, to in links.items() if to in ids},
        "links": {field: to for field, to in links.items() if to not in ids},
    }
