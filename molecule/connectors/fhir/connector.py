"""The `fhir` connector: an `http` client that exchanges FHIR resources."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

from molecule import sdk
from molecule.connectors.fhir.outcomes import refuses, with_issues
from molecule.sdk import Example
from molecule.sdk.http import (
    SAFE_METHODS,
    JsonApi,
    check_not_web_page,
    parse_body,
    parse_body_async,
)

ERRORS: Final = (
    "data: an invalid resource, ID or search. Statuses are classified as for `http.request`: "
    "transient.definite for 429, transient.unknown for most 5xx, and permanent for most 4xx. "
    "`$error.issues` holds the OperationOutcome."
)


@dataclass(frozen=True, slots=True)
class Response:
    """A successful response. After a write, `resource` is empty if the body was unreadable."""

    status: int
    headers: Mapping[str, str]
    resource: dict[str, Any]
    size_bytes: int


@sdk.connector(
    "fhir",
    replace(
        JsonApi.spec(
            title="FHIR",
            category="applications",
            icon="heart-pulse",
            search_terms=("healthcare", "hl7", "ehr"),
            summary="A FHIR R4 server.",
            example=Example(config='{base_url: "https://ehr.example.com/fhir/R4"}'),
        ),
        is_shared=True,
        network=sdk.Network(urls=("base_url",), counts_only_content=True),
        maturity="independent",
    ),
)
class Fhir(JsonApi):
    """The client of a `fhir` connection."""

    def response_error(
        self, request: sdk.Request, status: int, headers: Mapping[str, str], content: bytes | None
    ) -> sdk.StepError:
        """Add the issues of any OperationOutcome."""
        error = super().response_error(request, status, headers, content)
        return with_issues(error, request.target)

    async def request(  # type: ignore[override]
        self, request: sdk.Request, call: sdk.CallContext
    ) -> Response:
        """Send a request and parse the resource in its response. Raises `StepError`."""
        response = await self.fetch(request, call, needs_body=False)
        headers, content = response.headers, response.content
        if request.body["method"] not in SAFE_METHODS:
            # The write may have taken effect, so a malformed response must not fail the step.
            body = parse_body(content, headers, strict=False, format_="json")
            check_not_web_page(request.target, response.status, content)
            is_own_resource = request.body["path"].startswith("/OperationOutcome")
            location = headers.get("location") or headers.get("content-location")
            if not is_own_resource and refuses(response.status, location, body):
                raise self.response_error(
                    request, response.status, headers, self.redact_token(content)
                )
        elif response.is_too_large:
            raise sdk.refused(
                f"{request.target}: the response is larger than {self.response_bytes_max} bytes "
                "(response_bytes_max)",
                "response_bytes_max",
                sdk.ErrorClass.LIMIT,
            )
        else:
            body = await parse_body_async(content, headers)
            if not isinstance(body, dict) or "resourceType" not in body:
                raise sdk.data_error(
                    f"{request.target}: the response is not a FHIR resource in JSON; check base_url"
                )
        return Response(
            response.status, headers, body if isinstance(body, dict) else {}, len(content)
        )
