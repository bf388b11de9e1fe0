"""Fail a request whose response has a success status but reports an error in its body."""

import asyncio
import time
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Final, Self

from molecule.component.config import Config
from molecule.component.contract import Request
from molecule.component.spec import Field
from molecule.connector_base.http.messages import HttpSender
from molecule.connector_base.http.responses import (
    bulk_responses,
    common_errors,
    web_pages,
    xml_errors,
)
from molecule.connector_base.http.responses.common_errors import Forms
from molecule.connector_base.http.responses.error_responses import (
    BODY_ERROR,
    check_not_web_page,
    client_status_error,
    summarize,
)
from molecule.connector_base.http.responses.protocol_errors import (
    Refusal,
    find_refusal,
    may_report_error,
)
from molecule.connector_base.http.responses.response_bodies import parse_body
from molecule.connector_base.http.simple_requests import SAFE_METHODS
from molecule.expression.expression import NOTHING, Expression
from molecule.expression.names import Names
from molecule.model.effect import PARTLY_REFUSED, ErrorClass
from molecule.model.errors import InvalidConfig, StepError

FIELDS: Final = {
    "error_if": Field.expression(
        "Condition on the body of a 2xx response, such as `code != 0`. If it holds, the server has "
        "refused the request, and the step fails. It replaces the test for common forms such as "
        "`ok: false`.",
        required=False,
        of_answer=True,
    ),
    "retry_if": Field.expression(
        "Like `error_if`, for a temporary refusal that had no effect. The request is retried.",
        required=False,
        of_answer=True,
    ),
    "error_reason": Field.expression(
        "Expression on the body that returns the server's reason for `error_if` and `retry_if`. "
        "Defaults to a summary of the body.",
        required=False,
        of_answer=True,
    ),
    "detect_errors": Field.boolean(
        "Fail on [GraphQL, JSON-RPC, SOAP and other common errors]"
        "(../connectors/http.md#errors-with-a-success-status). "
        "If false, the process must check the body itself.",
        default=True,
    ),
}
ATOMIC: Final = Field.boolean(
    "Whether the API writes nothing of a request that it refuses with a 2xx response. Only then is "
    "a refused request that holds a list [sent again](../connectors/http.md#partial-refusals)."
).added_in("0.9.0")
DEFAULTS: Final = {name: field.default for name, field in FIELDS.items()}
RawResponse = tuple[int, Mapping[str, str], bytes]
"""The status, the headers and the content."""
_IF_LIST: Final = (
    "; set `item_results` to fail only the refused items, or `atomic: true` if the API refuses a "
    "list only as a whole"
)
_IF_PAGE: Final = (
    "; if the API confirms with such a page, add `text/html` to the `Accept` header, or set "
    "`detect_errors: false` in `http.request`"
)
_ON_LOOP_BYTES_MAX: Final = 16 * 1024
_REASON_LENGTH_MAX: Final = 800


@dataclass(frozen=True, slots=True)
class BodyCheck:
    """The rules by which one step finds errors in successful responses."""

    error_if: Expression | None = None
    retry_if: Expression | None = None
    reason: Expression | None = None
    detects: bool = True
    in_verify: bool = False
    is_atomic: bool = False

    @classmethod
    def read(cls, config: Config, *, may_detect: bool = True, in_verify: bool = False) -> Self:
        """Return the rules in a step's `FIELDS`. Raises `InvalidConfig`."""
        error_if, retry_if, reason = (
            body_expression(config, name) for name in ("error_if", "retry_if", "error_reason")
        )
        if reason and not (error_if or retry_if):
            raise InvalidConfig("error_reason: requires `error_if` or `retry_if`")
        detects = may_detect and config.boolean("detect_errors")
        is_atomic = "atomic" in config and bool(config.anything("atomic"))
        return cls(error_if, retry_if, reason, detects, in_verify, is_atomic)

    @property
    def is_declared(self) -> bool:
        """Whether the step has a condition of its own."""
        return self.error_if is not None or self.retry_if is not None

    async def check(
        self,
        client: HttpSender,
        request: Request,
        response: RawResponse,
        body: Any,
        forms: Forms = Forms.NONE,
    ) -> None:
        """Raise the error that a response reports. `body` is the content as the step read it."""
        status, _, content = response
        is_write = forms in (Forms.OF_WRITE, Forms.FLAGS)
        if self.error_if is not None or self.in_verify or not self.detects:
            forms = Forms.NONE
        if (
            self.is_declared
            or (self.detects and may_report_error(content))
            or common_errors.may_have_error(forms, content, body)
        ):
            if len(content) > _ON_LOOP_BYTES_MAX:
                await asyncio.to_thread(self._check, client, request, response, body, forms)
            else:
                self._check(client, request, response, body, forms)
        if self.detects and not self.in_verify and xml_errors.is_xml(content):
            if refusal := xml_errors.find_fault(content, is_write=is_write):
                refusal = self._for_list(refusal, request, status, body) if is_write else refusal
                raise refusal_error(client, request, response, refusal)
            if is_write and not web_pages.is_expected(request.body.get("headers", {}), content):
                try:
                    check_not_web_page(request.target, status, content)
                except StepError as error:
                    error.message += _IF_PAGE
                    raise

    def _check(
        self, client: HttpSender, request: Request, response: RawResponse, body: Any, forms: Forms
    ) -> None:
        status, headers, content = response
        if isinstance(body, str | bytes):
            is_judged = forms is Forms.OF_WRITE and not web_pages.is_web_page(content)
            fields = xml_errors.as_fields(content) if is_judged else None
            body = parse_body(content, headers, strict=False, format_="json")
        else:
            fields = None
        refusal = find_refusal(client.base_url, request.body, body) if self.detects else None
        if self.in_verify and refusal and not refusal.is_inconclusive:
            refusal = None  # The conditions of `verify` may depend on a "not found" error.
        try:
            if not (refusal and refusal.is_partial) and evaluate(self.retry_if, body):
                refusal = Refusal(BODY_ERROR, self._reason(body), is_transient=True)
            elif refusal is None:
                refusal = self._find(request, status, body, forms, fields or body)
        except StepError as error:
            if refusal is None:
                raise unchecked_error(request, status, error.message) from None
        if refusal is not None:
            raise refusal_error(client, request, response, refusal)

    def _find(
        self, request: Request, status: int, body: Any, forms: Forms, fields: Any
    ) -> Refusal | None:
        refusal: Refusal | None
        if evaluate(self.error_if, body):
            refusal = Refusal(BODY_ERROR, self._reason(body))
        elif (refusal := common_errors.find(forms, request.body, fields)) is None:
            return None
        return refusal if forms is Forms.OF_READ else self._for_list(refusal, request, status, body)

    def _for_list(self, refusal: Refusal, request: Request, status: int, body: Any) -> Refusal:
        """Mark the refusal of a write as partial if some of its items may have been accepted."""
        if bulk_responses.may_accept_some(request.body, status, body, is_atomic=self.is_atomic):
            return replace(refusal, code=PARTLY_REFUSED, advice=_IF_LIST + refusal.advice)
        return refusal

    def _reason(self, body: Any) -> str:
        try:
            return summarize(evaluate(self.reason, body) or body)
        except StepError as error:
            return f"{summarize(body)} ({error.message})"


def body_expression(config: Config, name: str, subject: str = "response") -> Expression | None:
    """Return an expression on a response's body. Raises `InvalidConfig` if it needs more."""
    expression = config.optional_expression(name)
    if expression is not None and expression.program.names:
        raise InvalidConfig(
            f"{expression.field}: can refer only to the {subject} body, not to "
            f"${expression.program.names[0]}"
        )
    return expression


def refusal_error(
    client: HttpSender, request: Request, response: RawResponse, refusal: Refusal
) -> StepError:
    """Return the definite error for a refusal, with the response in `$error`."""
    status, headers, content = response
    generic = client_status_error(
        client, request, status, client.redact_headers(headers), client.redact_token(content)
    )
    reason = client.redact_token(refusal.reason.encode()).decode()[:_REASON_LENGTH_MAX]
    if refusal.is_partial:
        reason += "; the rest of the request succeeded, so send only the failed part again"
    elif refusal.code == PARTLY_REFUSED:
        reason += "; a part may have been written, so check the target before you send it again"
    return StepError(
        f"{request.target} -> {status} {reason}{refusal.advice}",
        error_class=ErrorClass.TRANSIENT_DEFINITE if refusal.is_transient else ErrorClass.PERMANENT,
        error_code="partly_applied" if refusal.is_partial else refusal.code,
        **generic.facts,
    )


def unchecked_error(request: Request, status: int, problem: str) -> StepError:
    """Return the error for a body that cannot be checked, which leaves a write in doubt."""
    is_read = request.body["method"] in SAFE_METHODS
    return StepError(
        f"{request.target} -> {status}, but the body cannot be checked for errors: {problem}",
        error_class=ErrorClass.DATA if is_read else ErrorClass.TRANSIENT_UNKNOWN,
        error_code="unreadable_response",
    )


def evaluate(expression: Expression | None, body: Any) -> Any:
    """Return the value of a `body_expression`, or None if it has none."""
    if expression is None:
        return None
    value = expression.of(body, {}, Names(now_ms=time.time_ns() // 1_000_000))
    return None if value is NOTHING else value
