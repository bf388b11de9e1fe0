"""The options with which an `http` or `odata` connection describes its API, and its test call."""

import secrets
from collections.abc import Callable, Mapping
from dataclasses import replace
from http import HTTPStatus
from typing import Any, Final
from urllib.parse import urlsplit

from molecule.component.config import Config
from molecule.component.contract import CallContext, Request
from molecule.component.spec import Field
from molecule.connector_base.http.connector import SAFE_METHODS, Http
from molecule.connector_base.http.header_checks import check_headers
from molecule.connector_base.http.json_api import standalone_call
from molecule.connector_base.http.messages import sanitize_path, with_query
from molecule.connector_base.http.responses import body_errors, web_pages
from molecule.connector_base.http.responses.error_responses import client_status_error
from molecule.connector_base.http.responses.failed_logins import FailedLoginHeaders, rejected_login
from molecule.connector_base.http.responses.response_bodies import parse_body
from molecule.connector_base.support.unreachable import unreachable
from molecule.model.codec import lossless_json
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.naming.ids import EffectKey

_TEST_FIELDS: Final = {
    "path": Field.text("Request path, relative to `base_url`."),
    "method": Field.choice("HTTP method. A POST must only read.", ("GET", "POST"), default="GET"),
    "query": Field.text_map("Query parameters by name."),
    "headers": Field.text_map("Request headers by name."),
    "body": Field.any("Body of a POST. A string is sent unchanged, and other values as JSON."),
    "error_if": body_errors.FIELDS["error_if"],
    "error_reason": body_errors.FIELDS["error_reason"],
}
FIELDS: Final = {
    "query": Field.text_map(
        "Query parameters sent with every request to `base_url`, unless the request has a "
        "parameter of that name. Do not put secrets here."
    ),
    "test": Field.group(
        "Path or request that only reads, with which a "
        "[connection test](../connectors/http.md#testing-the-credential) checks the credential.",
        _TEST_FIELDS,
    ),
    "failed_login_headers": Field.text_map(
        "Response headers, each with its values separated by commas, that [report a rejected "
        "credential](../connectors/http.md#failed-logins-without-status-401) with any status."
    ),
    "confirm_login": Field.choice(
        "After which responses the `test` call must [confirm the credential]"
        "(../connectors/http.md#failed-logins-without-status-401): `errors` are the statuses 400, "
        "403, 404 and 422, and `reads` adds each successful GET.",
        ("errors", "reads"),
        required=False,
    ),
    "idempotency_key_lifetime": Field.duration(
        "How long the service [remembers an idempotency key]"
        "(../connectors/http.md#idempotency-keys-that-expire). After that time, a request that may "
        "have arrived is in doubt instead of being sent again."
    ),
    "application": Field.text(
        "Name of the application profile from which the connection was made. It is only displayed.",
        required=False,
    ),
}
_ANONYMOUS_ERRORS: Final = (400, 403, 404, 422)
_NO_RESPONSE: Final = ("connection_failed", "timed_out")


class ApiConnection(Http):
    """The client of a connection that also has `FIELDS`."""

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        super().__init__(settings, credential)
        self._query = settings.text_map("query")
        if declared := settings.text_map("failed_login_headers"):
            self._failed_logins = FailedLoginHeaders(declared, sends_password=self.sends_password)
        self.test_call = _TestCall(settings.anything("test")) if settings.has("test") else None
        if mode := settings.optional_text("confirm_login"):
            if self.test_call is None:
                raise InvalidConfig("confirm_login: needs `test`")
            self._confirms_reads, self._send_unconfirmed = mode == "reads", self.send
            # An override would add a call to each request of every other connection.
            self.send = self._send_confirmed  # type: ignore[method-assign]

    async def _send_confirmed(
        self, body: Mapping[str, Any], call: CallContext
    ) -> tuple[int, dict[str, str], bytes | None]:
        """Send a request, and raise if the server may have handled it as anonymous."""
        response = await self._send_unconfirmed(body, call)
        status, is_read = response[0], body["method"] in SAFE_METHODS
        is_confirmed_read = self._confirms_reads and is_read and status in range(200, 300)
        test = self.test_call
        if test is None or body["path"] == test.path:
            return response
        if not (is_confirmed_read or status in _ANONYMOUS_ERRORS):
            return response
        # The test follows the request, because a key may be revoked between the two.
        try:
            await test.run(self, {}, replace(call, effect_key=EffectKey(secrets.token_hex(16))))
        except StepError as error:
            target = f"{body['method']} {body['path']} -> {status}"
            if error.error_code == "credential":
                raise rejected_login(
                    f"{target}, but the server rejects the connection's credential "
                    f"({error.message}); check whether it is wrong or has been revoked",
                    sends_password=self.sends_password,
                ) from None
            if is_read:  # The refusal of a write stays definite.
                message = f"{target}, but the credential cannot be confirmed: {error.message}"
                raise StepError(
                    message,
                    error_class=error.error_class,
                    error_code="credential",
                    retry_after_ms=error.facts.get("retry_after_ms", 0),
                ) from None
        return response

    async def test(self) -> str:
        """Make the connection's `test` call. Without one, check only that `base_url` responds."""
        if self.test_call is None:
            return await super().test()
        return await self.test_call.run(self, {})


class _TestCall:
    """A read that succeeds only if the service accepts the credential."""

    def __init__(self, config: Config) -> None:
        self._method, body = config.text("method"), config.anything("body")
        try:
            self.path = with_query(sanitize_path(config.text("path")), config.text_map("query"))
            check_headers(config.text_map("headers"))
        except (StepError, InvalidConfig) as error:
            raise InvalidConfig(f"test.{error.message}") from None
        self._headers = {"accept": "application/json"}
        self._content = None
        if body is not None:
            if self._method != "POST":
                raise InvalidConfig("test.body: requires `method: POST`")
            self._content = body.encode() if isinstance(body, str) else lossless_json.dumps(body)
            self._headers["content-type"] = "application/json"
        self._headers |= {name.lower(): text for name, text in config.text_map("headers").items()}
        self._errors = body_errors.BodyCheck(
            error_if=body_errors.body_expression(config, "error_if"),
            reason=body_errors.body_expression(config, "error_reason"),
        )

    async def run(
        self, client: Http, headers: Mapping[str, str], call: CallContext | None = None
    ) -> str:
        """Return a description of the response. Raises `StepError` unless it is a success."""
        message = {"method": self._method, "path": self.path, "redirects": False}
        request = Request(
            f"{self._method} {self.path}",
            message | {"headers": {**headers, **self._headers}, "content": self._content},
        )
        try:
            status, received, content = await client.send(request.body, call or standalone_call())
        except StepError as error:
            if error.error_code == "http_401":
                raise _rejected(error.message) from None
            if error.error_code not in _NO_RESPONSE:
                raise
            raise unreachable(error, urlsplit(client.base_url).netloc) from None
        if status not in range(200, 300):
            failure = client_status_error(client, request, status, received, content)
            raise _rejected(failure.message) if status == HTTPStatus.UNAUTHORIZED else failure
        if content is None:
            raise body_errors.unchecked_error(request, status, "it exceeds `response_bytes_max`")
        if web_pages.is_web_page(content):
            raise _rejected(
                f"{request.target} -> {status}, but the response is an HTML page, such as a "
                "sign-in page; check `base_url` and the credential"
            )
        body = parse_body(content, received, strict=False, format_="json")
        if self._errors.is_declared and isinstance(body, str | bytes):
            raise body_errors.unchecked_error(request, status, "it is not JSON")
        try:
            await self._errors.check(client, request, (status, received, content), body)
        except StepError as error:
            if error.error_class is not ErrorClass.PERMANENT:
                raise
            raise _rejected(error.message) from None
        return f"responded with {status} to {request.target}"


def _rejected(message: str) -> StepError:
    return StepError(message, error_class=ErrorClass.PERMANENT, error_code="credential")
