"""The `hubspot.search` operation, which finds records by their properties.

HubSpot's own paging ends after 10,000 results. Each page here is a new search for the records whose
id is greater than the last one, which has no such limit.
"""

from dataclasses import replace
from http import HTTPStatus
from typing import Any, Final
from urllib.parse import quote

from molecule import sdk
from molecule.connectors.hubspot.client import (
    ERRORS,
    OBJECT,
    HubSpot,
    object_type,
    property_text,
)
from molecule.sdk import Config, Example, Field
from molecule.sdk.http import sanitize_path, unexpected_response

_ID: Final = "hs_object_id"
_PER_PAGE: Final = 200
FILTERS_MAX: Final = 5
"""HubSpot allows six, and paging needs one."""
_OPERANDS: Final = {
    **dict.fromkeys(("EQ", "NEQ", "LT", "LTE", "GT", "GTE"), ("value",)),
    **dict.fromkeys(("CONTAINS_TOKEN", "NOT_CONTAINS_TOKEN"), ("value",)),
    **dict.fromkeys(("IN", "NOT_IN"), ("values",)),
    **dict.fromkeys(("HAS_PROPERTY", "NOT_HAS_PROPERTY"), ()),
    "BETWEEN": ("value", "highValue"),
}


@sdk.operation(
    "hubspot.search",
    sdk.Spec(
        title="Search records",
        summary="Search HubSpot records and output one document per record, in order of id.",
        fields={
            "object": OBJECT,
            "filters": Field.template(
                "Up to five conditions that must all hold, each written as `{propertyName, "
                "operator}` with its `value`, `values` or `highValue`. `IN` and `NOT_IN` "
                "compare like `EQ`: they ignore the case of strings, but not of enumerations.",
                required=False,
            ),
            "text": Field.template("Text to find in the searchable properties.", required=False),
            "properties": Field.texts(
                "Properties to read. Default: the object's standard ones.", required=False
            ),
            "records_max": Field.integer(
                "The step fails if more records than this match.",
                default=50_000,
                minimum=1,
                maximum=1_000_000,
            ),
        },
        connection=True,
        reads_outside=True,
        reads_current=True,
        errors=f"{ERRORS} data: invalid filter. limit: more than `records_max` records.",
        across_failover="The search continues after the last checkpointed page.",
        example=Example(
            config="""
                type: hubspot.search
                connection: crm
                object: contacts
                filters: [{propertyName: city, operator: EQ, value: "${city}"}]
            """,
            given=({"city": "Oslo"},),
            gives=(
                (
                    "search contacts",
                    {"filters": [{"propertyName": "city", "operator": "EQ", "value": "Oslo"}]},
                ),
            ),
        ),
    ),
)
class HubSpotSearch(sdk.Capabilities, standard=True):
    """Outputs each record as HubSpot returns it: `{id, properties, createdAt, updatedAt}`."""

    data_flow = sdk.DataFlow(sdk.Extent.WHOLE, sdk.Records.SPLITS, reads_document=False)
    effect = sdk.Effect.PURE
    default_output = "replace"

    def __init__(self, config: Config) -> None:
        self._object = object_type(config, "object")
        self._filters = config.optional_template("filters")
        self._text = config.optional_template("text")
        self._properties = list(config.texts("properties"))
        self._records_max = config.integer("records_max")

    def prepare(self, document: sdk.Document, context: sdk.StepContext) -> sdk.Request:
        """Evaluate the filters and the text."""
        filters = self._filters.value(document, context.names) if self._filters else []
        if not isinstance(filters, list) or len(filters) > FILTERS_MAX:
            raise sdk.data_error(
                f"filters: must be a list of at most {FILTERS_MAX}", field="filters"
            )
        body: dict[str, Any] = {"filters": [_checked_filter(each) for each in filters]}
        if self._text:
            body["text"] = self._text.text(document, context.names)
        return sdk.Request(f"search {self._object}", body)

    async def perform(
        self, client: HubSpot, request: sdk.Request, call: sdk.CallContext
    ) -> sdk.Reply:
        """Read one page."""
        last, count = request.body.get("last", "0"), request.body.get("count", 0)
        filters = request.body["filters"]
        if "last" not in request.body:
            filters = [await self._with_matching_case(client, each, call) for each in filters]
        search = search_after(last, filters)
        if self._properties:
            search["properties"] = self._properties
        if "text" in request.body:
            search["query"] = request.body["text"]
        path = f"/crm/objects/{client.api_version}/{self._object}/search"
        page = await (await client.request("POST", path, call, search)).json()
        if not page.keys() >= {"total", "results"}:
            raise unexpected_response()
        if count + page["total"] > self._records_max:
            raise sdk.StepError(
                f"the search matches {count + page['total']} records; narrow it, or raise "
                f"records_max, which is {self._records_max}",
                error_class=sdk.ErrorClass.LIMIT,
                error_code="records_max",
            )
        records, following = page["results"], None
        count += len(records)
        detail = f"{count} records"
        if last := continues_after(page):
            progress = {"last": last, "count": count, "filters": filters}
            following = sdk.Request(request.target, request.body | progress)
        elif page["total"] > len(records):
            raise sdk.StepError(
                f"the list is incomplete: HubSpot returns none of {page['total']} further "
                "records; run the search again",
                error_class=sdk.ErrorClass.TRANSIENT_DEFINITE,
                error_code="incomplete_list",
            )
        return sdk.Reply(tuple(records), detail, next_request=following)

    async def _with_matching_case(
        self, client: HubSpot, condition: dict[str, Any], call: sdk.CallContext
    ) -> dict[str, Any]:
        """Spell the values of `IN` and `NOT_IN` so that they match like those of `EQ`.

        HubSpot needs them in lower case for a string property, and exact for an enumeration.
        """
        values = condition.get("values", [])
        lowered = [value.lower() for value in values]
        if lowered == values:
            return condition
        name = quote(condition["propertyName"], safe="")
        path = sanitize_path(f"/crm/properties/{client.api_version}/{self._object}/{name}")
        lookup = replace(call, effect_key=sdk.EffectKey(f"{call.effect_key}.{name}"))
        try:
            definition = await (await client.request("GET", path, lookup)).json()
        except sdk.StepError as error:
            if error.facts.get("status") not in (HTTPStatus.FORBIDDEN, HTTPStatus.NOT_FOUND):
                raise
            # The app may lack the scope for definitions. One of the two spellings matches.
            return condition | {"values": list(dict.fromkeys(values + lowered))}
        return condition | {"values": lowered} if definition.get("type") == "string" else condition


def search_after(last: str, filters: list[Any]) -> dict[str, Any]:
    """Return the search for the page that follows the record with the id `last`."""
    after = {"propertyName": _ID, "operator": "GT", "value": last}
    return {
        "filterGroups": [{"filters": [*filters, after]}],
        "sorts": [{"propertyName": _ID, "direction": "ASCENDING"}],
        "limit": _PER_PAGE,
    }


def continues_after(page: dict[str, Any]) -> str:
    """Return the id after which a search continues, or "" after its last page."""
    records, has_next = page["results"], (page.get("paging") or {}).get("next")
    if has_next and not records:
        raise sdk.StepError(
            "the list is incomplete: HubSpot announces more results after an empty page",
            error_class=sdk.ErrorClass.TRANSIENT_DEFINITE,
            error_code="incomplete_list",
        )
    has_more = records and (has_next or page.get("total", 0) > len(records))
    return str(records[-1]["id"]) if has_more else ""


def _checked_filter(condition: Any) -> dict[str, Any]:
    operator = str(condition.get("operator")) if isinstance(condition, dict) else ""
    if operator not in _OPERANDS:
        raise sdk.data_error(
            f"filters: each needs an operator: {', '.join(_OPERANDS)}", field="filters"
        )
    checked: dict[str, Any] = {"operator": operator}
    for name in ("propertyName", *_OPERANDS[operator]):
        value = condition.get(name)
        if value is None:
            raise sdk.data_error(f"filters: {name} of {operator} has no value", field="filters")
        if name == "values":
            items = value if isinstance(value, list) else [value]
            checked[name] = [property_text(item, name) for item in items]
        else:
            checked[name] = property_text(value, name)
    return checked
