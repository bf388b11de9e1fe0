"""The `salesforce.query` operation, which runs SOQL and follows its pages."""

import re
from dataclasses import replace
from typing import Any, Final

from molecule import sdk
from molecule.connectors.salesforce import soql
from molecule.connectors.salesforce.client import ERRORS, Salesforce
from molecule.sdk.http import PageCheck, Response, unexpected_response, with_query

_PATH_BYTES_MAX: Final = 16_000
"""Salesforce allows 16,384 bytes for the URI and the headers together."""
_NEXT_PAGE: Final = re.compile(r"/services/data/v[\d.]+/query(All)?/[\w-]+", re.ASCII)
_COUNT: Final = re.compile(r"\s*SELECT\s+COUNT\(\s*\)", re.IGNORECASE)
INCLUDE_DELETED: Final = sdk.Field.boolean(
    "Include deleted records that are in the recycle bin, and archived activities."
)


@sdk.operation(
    "salesforce.query",
    sdk.Spec(
        title="Query records",
        search_terms=("soql", "search"),
        summary="Run a SOQL query and output one document per record.",
        fields={
            "query": sdk.Field.text(
                "SOQL, with `:name` for each parameter. Write `:name::date` or `:name::datetime` "
                "for dates, and `:name::prefix` or `:name::contains` after `LIKE`."
            ),
            "parameters": sdk.Field.mapping(
                "Map of parameter names to expressions. A list is for `IN`.", required=False
            ),
            "include_deleted": INCLUDE_DELETED,
            "records_max": sdk.Field.integer(
                "The step fails if the query matches more records than this, or a subquery "
                "does for one parent.",
                default=50_000,
                minimum=1,
                maximum=1_000_000,
            ),
        },
        effect=None,
        connection=True,
        reads_outside=True,
        reads_current=True,
        errors=f"{ERRORS} data: invalid parameter. limit: more than `records_max` records.",
        across_failover="The query continues after the last checkpointed page.",
        example=sdk.Example(
            config="""
                type: salesforce.query
                connection: crm
                query: SELECT Id FROM Account WHERE Name = :name
                parameters: {name: customer}
            """,
            given=({"customer": "O'Hare"},),
            gives=(("query", {"query": r"SELECT Id FROM Account WHERE Name = 'O\'Hare'"}),),
        ),
    ),
)
class SalesforceQuery(sdk.Capabilities, standard=True):
    """Outputs the records without their `attributes`, or `{count}` for `SELECT COUNT()`."""

    data_flow = sdk.DataFlow(sdk.Extent.WHOLE, sdk.Records.SPLITS, reads_document=False)
    effect = sdk.Effect.PURE
    default_output = "replace"

    def __init__(self, config: sdk.Config) -> None:
        self._query = config.text("query")
        self._parameters = config.expressions("parameters")
        self._include_deleted = config.boolean("include_deleted")
        self._records_max = config.integer("records_max")
        self._check = PageCheck(
            next_advice="Salesforce returns the same locator again, so run the query again",
            total_advice=(
                "if records were deleted meanwhile, run the query again, or else narrow it"
            ),
        )
        declared = {name.removesuffix("[]") for name in self._parameters.items}
        used = soql.parameters_of(self._query)
        if missing := used - declared:
            raise sdk.InvalidConfig(f"parameters: {min(missing)} is missing, but the query uses it")
        if unused := declared - used:
            raise sdk.InvalidConfig(f"parameters: the query has no :{min(unused)} outside quotes")

    def prepare(self, document: sdk.Document, context: sdk.StepContext) -> sdk.Request:
        """Bind the parameters."""
        values = self._parameters.values(document, context.names)
        return sdk.Request("query", {"query": soql.bind(self._query, values)})

    async def perform(
        self, client: Salesforce, request: sdk.Request, call: sdk.CallContext
    ) -> sdk.Reply:
        """Read one page."""
        path = request.body.get("page") or query_path(
            client, request.body["query"], include_deleted=self._include_deleted
        )
        page = await page_of(await client.request("GET", path, call))
        total = page["totalSize"]
        if _COUNT.match(self._query):
            return sdk.Reply(({"count": total},), f"counted {total} records")
        if total > self._records_max:
            raise sdk.StepError(
                f"the query matches {total} records; narrow it, or raise records_max, which is "
                f"{self._records_max}",
                error_class=sdk.ErrorClass.LIMIT,
                error_code="records_max",
            )
        link = "" if page["done"] else next_page(page)
        # A total proves nothing unless the earlier pages were counted.
        is_counted = "page" not in request.body or "progress" in request.body
        records, progress = self._check.advance(
            request.body.get("progress", {}),
            page["records"],
            has_next=bool(link),
            links_to_itself=link == path,
            total=total if is_counted else None,
        )
        state = {"page": link, "progress": progress} if is_counted else {"page": link}
        following = None if progress is None else sdk.Request("query", state)
        await self._complete_subqueries(client, page["records"], call)
        detail = f"{total} records"
        return sdk.Reply(tuple(map(plain_record, records)), detail, next_request=following)

    async def _complete_subqueries(
        self, client: Salesforce, records: list[Any], call: sdk.CallContext
    ) -> None:
        """Append the further pages of each subquery, at any depth, to its records."""
        for value in (value for record in records for value in record.values()):
            if not _is_subquery(value):
                continue
            while not value.get("done", True):
                path = next_page(value)
                key = sdk.EffectKey(f"{call.effect_key}.{path.rpartition('/')[2]}")
                page = await page_of(
                    await client.request("GET", path, replace(call, effect_key=key))
                )
                if not page["done"] and not page["records"]:
                    raise unexpected_response()
                value.update(page, records=value["records"] + page["records"])
                if len(value["records"]) > self._records_max:
                    raise sdk.StepError(
                        f"a subquery matches more than {self._records_max} records of one parent; "
                        "narrow it, or raise records_max",
                        error_class=sdk.ErrorClass.LIMIT,
                        error_code="records_max",
                    )
            await self._complete_subqueries(client, value["records"], call)


def next_page(page: dict[str, Any]) -> str:
    """Return the path of the page after one that is not `done`."""
    path = str(page.get("nextRecordsUrl"))
    if not _NEXT_PAGE.fullmatch(path):
        raise unexpected_response()
    return path


def _is_subquery(value: Any) -> bool:
    return isinstance(value, dict) and "records" in value and "attributes" not in value


def query_path(client: Salesforce, query: str, *, include_deleted: bool) -> str:
    """Return the path that runs a query, or raise a data error if it is too long."""
    path = with_query(f"{client.root}/{'queryAll' if include_deleted else 'query'}", {"q": query})
    if len(path) > _PATH_BYTES_MAX:
        raise sdk.data_error(
            f"the encoded query has {len(path)} bytes, but at most {_PATH_BYTES_MAX} fit into a "
            "request; use shorter lists"
        )
    return path


async def page_of(response: Response) -> dict[str, Any]:
    """Return one page of a query's result, with `totalSize`, `done` and `records`."""
    page: dict[str, Any] = await response.json()
    if not page.keys() >= {"totalSize", "done", "records"}:
        raise unexpected_response()
    return page


def plain_record(value: Any) -> Any:
    """Remove the `attributes` of a record and its relations. A subquery becomes a list."""
    if not isinstance(value, dict):
        return value
    if _is_subquery(value):
        return [plain_record(record) for record in value["records"]]
    return {name: plain_record(item) for name, item in value.items() if name != "attributes"}
