"""The `respond` step: send the HTTP response now and continue the execution."""

from typing import Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.data_flow import PASSES
from molecule.component.http.http_response import Answer
from molecule.component.http.listener_protocols import (
    HEADER_LENGTH_MAX,
    HEADER_NAME,
    RESERVED_HEADERS,
)
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import format_value
from molecule.expression.places import HEADER, within
from molecule.formats.fixed_scale import scaled_type
from molecule.formats.http import body_encoding
from molecule.formats.http.content_types import ContentType
from molecule.model.codec import lossless_json
from molecule.model.document import Document, Stored
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

BODY_BYTES_MAX: Final = 64 * 1024
_HEADERS_MAX: Final = 32
_STATUSES: Final = range(200, 600)
_WITHOUT_BODY: Final = (204, 304)


@step(
    "respond",
    Spec(
        title="Respond to the caller",
        icon="reply",
        search_terms=("response", "reply", "webhook", "status", "404", "not found", "201", "400"),
        summary="Send the response to an `http.listen` caller now, and continue the execution.",
        fields={
            "status": Field.template("HTTP status code, from 200 to 599.", default="200"),
            "headers": Field.template(
                "Response headers, as names mapped to strings.", required=False
            ),
            "body": Field.template(
                "Response body, which is encoded as the `Content-Type` header says. Default: the "
                "document's value.",
                required=False,
            ),
            "layout": body_encoding.FIELDS["layout"].added_in("0.9.0"),
        },
        of_whole=True,
        errors="`data` (`answer`): the status, a header or the body cannot be sent.",
        example=Example(
            config='{type: respond, status: 201, body: {order: "${number}"}}',
            given=({"number": 7},),
            gives=((None, {"number": 7}),),
        ),
        across_failover=(
            "The response is committed before it is sent, so the caller gets only one "
            "response; a retry of the step is ignored."
        ),
    ),
)
class Respond(CoreCapabilities, standard=True):
    """Sends an HTTP response and passes documents on unchanged.

    Only the first response of an execution is sent. Without a caller, the step has no effect. A
    string is sent as `text/plain`, bytes as `application/octet-stream` and anything else as JSON,
    unless `headers` sets `content-type`.
    """

    data_flow = PASSES
    is_quick = True
    responds = True

    def __init__(self, config: Config) -> None:
        self._status = config.template("status")
        headers = config.optional_template("headers")
        self._headers = None if headers is None else within(headers, HEADER)
        self._body = config.optional_template("body")
        self._encoder = body_encoding.BodyEncoder(config.anything("layout"))

    @property
    def fixed_status(self) -> int | None:
        """The status, or None if an expression computes it."""
        text = str(self._status.shape)
        return int(text) if self._status.fixed and text.isdecimal() else None

    @property
    def fixed_media_type(self) -> str:
        """The media type that `headers` sets, or "" if it is absent or computed."""
        headers = self._headers.shape if self._headers is not None else None
        for name, value in headers.items() if isinstance(headers, dict) else ():
            if str(name).lower() == "content-type" and isinstance(value, str):
                return value.partition(";")[0].strip().lower()
        return ""

    def process(self, document: Document, context: StepContext) -> Emit:
        """Record the response and emit the document unchanged."""
        names = context.names
        status = _parse_status(self._status.value(document, names))
        raw_headers = self._headers.value(document, names) if self._headers is not None else {}
        headers = _parse_headers(raw_headers)
        content = b""
        if status not in _WITHOUT_BODY:
            body = body_encoding.body_value(self._body, document, names, headers)
            content, headers = self._encode(
                body, headers, document, scaled_type(self._body, document, names)
            )
        if len(content) > BODY_BYTES_MAX:
            raise _response_error(
                f"the body has {len(content)} bytes, but the limit is {BODY_BYTES_MAX}"
            )
        context.answers.append(Answer(status, tuple(headers.items()), content))
        return Emit(None, document)

    def _encode(
        self, body: Any, headers: dict[str, str], document: Document, value_type: str
    ) -> tuple[bytes, dict[str, str]]:
        headers = {**headers, "content-type": headers.get("content-type") or _default_type(body)}
        declared = ContentType.parse(headers["content-type"])
        if isinstance(body, dict | list) and not body_encoding.holds_structure(declared):
            raise _response_error(
                f"a map or a list cannot be sent as {declared.media_type}; make the body a string "
                "or bytes, or change the content-type"
            )
        if body in (None, "") and not (body is None and declared.is_json):
            return b"", headers
        if isinstance(body, str) and declared.is_json and body_encoding.is_json_text(body):
            body = body.encode()
        try:
            content, headers = self._encoder.encode(body, headers, document, value_type)
        except StepError as error:
            raise _response_error(error.message) from None
        if not isinstance(content, bytes):
            raise _response_error(f"the body is larger than the limit of {BODY_BYTES_MAX} bytes")
        return content, headers


def _parse_status(value: Any) -> int:
    number = int(value) if isinstance(value, str) and value.isdecimal() else value
    if isinstance(number, bool) or not isinstance(number, int) or number not in _STATUSES:
        raise _response_error(f"status must be from 200 to 599, but is {format_value(value)}")
    return number


def _parse_headers(raw_headers: Any) -> dict[str, str]:
    if not isinstance(raw_headers, dict):
        raise _response_error("headers must map names to strings")
    if len(raw_headers) > _HEADERS_MAX:
        raise _response_error(
            f"there are {len(raw_headers)} headers, but the limit is {_HEADERS_MAX}"
        )
    headers = []
    for name, value in raw_headers.items():
        key = str(name).lower()
        text = value if isinstance(value, str) else lossless_json.dumps(value, default=str).decode()
        if not HEADER_NAME.fullmatch(key) or len(key) > HEADER_LENGTH_MAX:
            raise _response_error(f"{key!r} is not a valid header name"[:200])
        if key in RESERVED_HEADERS:
            raise _response_error(f"the header {key} is set by the gateway")
        # A line break in a value would allow header injection or response splitting.
        if not (text.isascii() and text.isprintable()) or len(text) > HEADER_LENGTH_MAX:
            raise _response_error(
                f"the header {key} must be printable ASCII, at most 512 characters"
            )
        if value is not None:  # Omit a null header, like a missing field.
            headers.append((key, text))
    return dict(sorted(headers))


def _default_type(body: Any) -> str:
    if isinstance(body, bytes | Stored):
        return "application/octet-stream"
    return "text/plain; charset=utf-8" if isinstance(body, str) else "application/json"


def _response_error(message: str) -> StepError:
    return StepError(message, error_class=ErrorClass.DATA, error_code="answer")
