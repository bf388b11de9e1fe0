"""The `fhir.search` operation, which follows a search's `next` links one page per call."""

from typing import Any, Final

from molecule import sdk
from molecule.connectors.fhir import search_parameters
from molecule.connectors.fhir.connector import ERRORS, Fhir
from molecule.connectors.fhir.interactions import MEDIA_TYPE, checked_type, http_request
from molecule.connectors.fhir.outcomes import (
    is_search_outcome,
    issues_of,
    makes_incomplete,
    next_link,
    objects,
    search_issues,
    summarize,
)
from molecule.sdk import Config, Example, Field
from molecule.sdk.http import relative_path

_BYTES_MAX: Final = 64 * 1024 * 1024
_ISSUES_MAX: Final = 20


@sdk.operation(
    "fhir.search",
    sdk.Spec(
        title="Search resources",
        summary="Search for FHIR resources, and output each one from all pages.",
        fields={
            "resource_type": Field.template("Type of the resources, such as `Patient`."),
            "where": Field.template(
                f"Search parameters, including `_count` and `_sort`. {search_parameters.SYNTAX}",
                default={},
            ),
            "pages_max": Field.integer(
                "Maximum number of pages. Exceeding it is a `limit` error.",
                default=100,
                minimum=1,
                maximum=10_000,
            ),
            "outcomes": Field.choice(
                "What an OperationOutcome among the results does. `check` fails the step if it "
                "reports an error or an incomplete result, and `report` never does. Both add it "
                "to the step's detail. `output` makes it a document, like the matches.",
                ("check", "report", "output"),
                default="check",
            ),
        },
        connection=True,
        reads_outside=True,
        reads_current=True,
        errors=(
            f"{ERRORS} permanent (`incomplete_result`): the server reports a partial result. "
            "limit: more than `pages_max` pages, or 64 MiB with `output: into`."
        ),
        across_failover="The search continues from the last checkpointed page.",
        example=Example(
            config="""
                type: fhir.search
                connection: ehr
                resource_type: Patient
                where: {family: '${name}'}
            """,
            given=({"name": "a,b"},),
            gives=(
                (
                    "GET /Patient",
                    {
                        "method": "GET",
                        "path": "/Patient?family=a%5C%2Cb",
                        "headers": {"Accept": MEDIA_TYPE, "Prefer": "handling=strict"},
                        "content": None,
                        "redirects": False,
                    },
                ),
            ),
        ),
    ),
)
class FhirSearch(sdk.Capabilities, standard=True):
    """Outputs the matches and any included resources."""

    data_flow = sdk.DataFlow(sdk.Extent.WHOLE, sdk.Records.SPLITS, reads_document=False)
    effect = sdk.Effect.PURE
    default_output = "replace"

    def __init__(self, config: Config) -> None:
        self._type = config.template("resource_type")
        self._where = config.template("where")
        self._pages_max = config.integer("pages_max")
        self._outcomes = config.text("outcomes")
        search_parameters.check_literals(self._where.shape, "where")

    def prepare(self, document: sdk.Document, context: sdk.StepContext) -> sdk.Request:
        """Build the request for the first page."""
        type_ = checked_type(self._type.value(document, context.names))
        query = search_parameters.encode(self._where.value(document, context.names), "where")
        return http_request("GET", f"/{type_}?{query}" if query else f"/{type_}")

    async def perform(self, client: Fhir, request: sdk.Request, call: sdk.CallContext) -> sdk.Reply:
        """Return the resources of one page, and the request for the next page if there is one."""
        page = request.body
        response = await client.request(request, call)
        bundle = response.resource
        entries = _entries(bundle, request.target)
        issues = search_issues(bundle)
        if self._outcomes == "check" and (serious := [*filter(makes_incomplete, issues)]):
            raise sdk.StepError(
                f"{request.target}: the server reports an incomplete result: {summarize(serious)}; "
                "narrow the search, or correct the parameter that the server names",
                error_class=sdk.ErrorClass.PERMANENT,
                error_code="incomplete_result",
                response={"issues": issues},
            )
        resources = tuple(
            entry["resource"]
            for entry in entries
            if self._outcomes == "output" or not is_search_outcome(entry)
        )
        pages, size = page.get("pages", 0) + 1, page.get("bytes", 0) + response.size_bytes
        earlier = page.get("issues", [])
        issues = [*earlier, *(one for one in issues if one not in earlier)][:_ISSUES_MAX]
        url = next_link(bundle)
        detail = f"{request.target}: {pages} pages"
        detail += f", total {bundle['total']}" if isinstance(bundle.get("total"), int) else ""
        detail += f"; the server reports: {summarize(issues)}" if issues else ""
        if not url:
            return sdk.Reply(resources, detail)
        if pages >= self._pages_max or (size > _BYTES_MAX and not call.takes_long_lists):
            raise sdk.refused(
                f"the result has more than {self._pages_max} pages (pages_max) or {_BYTES_MAX} "
                "bytes; narrow the search",
                "pages_max",
                sdk.ErrorClass.LIMIT,
            )
        path = relative_path(client.base_url, page["path"], url)
        progress = {"path": path, "pages": pages, "bytes": size, "issues": issues}
        return sdk.Reply(
            resources, detail, next_request=sdk.Request(request.target, {**page, **progress})
        )


def _entries(bundle: dict[str, Any], target: str) -> list[dict[str, Any]]:
    """Return the entries of a page. Raises a `data` error unless each has a resource."""
    if bundle.get("resourceType") != "Bundle":
        reason = summarize(issues_of(bundle))
        raise sdk.data_error(f"{target}: the response is not a Bundle{reason and ': '}{reason}")
    entries = objects(bundle, "entry")
    is_complete = entries == (bundle.get("entry") or [])
    if not is_complete or not all(isinstance(entry.get("resource"), dict) for entry in entries):
        raise sdk.data_error(
            f"{target}: the Bundle has an entry without a resource; read it with `http.request`"
        )
    return entries
