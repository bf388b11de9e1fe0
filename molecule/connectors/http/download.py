"""The `http.download` operation, which streams a response of any size to a file.

Each attempt sends one request. If the connection breaks and the server sent a strong `ETag`, the
next attempt requests only the missing `Range`. Otherwise it starts again.
"""

import asyncio
import re
from email.message import Message
from email.utils import collapse_rfc2231_value
from typing import TYPE_CHECKING, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import DataFlow, Extent
from molecule.component.file_path_conflicts import (
    SAME_PATH,
    SAME_PATH_FIELD,
    FileOutput,
    fails_on_same_path,
)
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connector_base.file.connector import as_step_error, check_name
from molecule.connector_base.http import foreign_urls
from molecule.connector_base.http.connector import Http, read_at_most
from molecule.connector_base.http.json_api import reclassified
from molecule.connector_base.http.messages import REQUEST_HEAD_FIELDS, RequestHead
from molecule.connector_base.http.responses.error_responses import (
    ERROR_BYTES_MAX,
    rejects_password,
    status_error,
)
from molecule.connectors.file.connector import File
from molecule.connectors.file.partial_download import PartialFile
from molecule.expression.expression import data_error
from molecule.expression.places import ENCODED_URL, FILE_PATH, within
from molecule.model.codec.payload import encode_value
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.support.call_timeouts import transfer_limit, with_progress

if TYPE_CHECKING:
    from molecule.connector_base.http.connector import HttpResponse

_BYTES_DEFAULT: Final = 1024**3
_BYTES_MAX: Final = 1024**4
_BUFFER_BYTES: Final = 1024 * 1024
_SHA256: Final = re.compile(r"[0-9a-f]{64}")
_RANGE: Final = re.compile(r"bytes (?:([0-9]+)-[0-9]+|\*)/([0-9]+|\*)")
_OK, _PARTIAL_CONTENT, _RANGE_NOT_SATISFIABLE = 200, 206, 416


@operation(
    "http.download",
    Spec(
        title="Download a file",
        main_fields=("path", "query", "url"),
        summary="Download a response of any size to a file.",
        fields={
            **REQUEST_HEAD_FIELDS,
            "url": Field.template(
                "URL that an API returned, to request unchanged instead of `path` and `query`. A "
                "URL outside `base_url` gets none of the connection's credentials.",
                required=False,
            ),
            "to_connection": Field.text("Name of the `file` connection to write to."),
            "to": Field.template("Path of the file, relative to the root of `to_connection`."),
            "sha256": Field.template(
                "Expected SHA-256 of the content, in hex. A download that does not match "
                "is deleted.",
                required=False,
            ),
            "bytes_max": Field.integer(
                "Maximum size of the download in bytes.",
                default=_BYTES_DEFAULT,
                minimum=1,
                maximum=_BYTES_MAX,
            ),
            "follow_redirects": Field.boolean("Follow HTTP redirects."),
            SAME_PATH: SAME_PATH_FIELD,
        },
        effect=None,
        connection=True,
        second="file",
        errors=(
            "The same as `http.request`, plus the following. transient.unknown: "
            "connection lost (the retry requests the remaining bytes). data "
            "(`checksum`): the content does not match `sha256`. limit: download larger "
            "than `bytes_max`. permanent: access to the file denied. transient.definite: "
            "disk error."
        ),
        across_failover=(
            "The download resumes if the new node sees the same folder, and restarts "
            "otherwise. Readers never see a partial file."
        ),
        example=Example(
            config="""
                type: http.download
                connection: desk
                path: /exports/${day}.zip
                to_connection: inbox
                to: exports/${day}.zip
            """,
            given=({"day": "2026-03-01"},),
            gives=(
                (
                    "GET /exports/2026-03-01.zip to exports/2026-03-01.zip",
                    {
                        "path": "/exports/2026-03-01.zip",
                        "headers": {},
                        "to": "exports/2026-03-01.zip",
                        "sha256": "",
                    },
                ),
            ),
        ),
    ),
)
class HttpDownload(CoreCapabilities, standard=True):
    """Downloads to a file and outputs `{path, size_bytes, sha256}` and any `filename`."""

    data_flow = DataFlow(Extent.WHOLE, reads_document=False)
    downloads = transfers = True
    effect = Effect.IDEMPOTENT
    overlap_hazard = "uses the same temporary file in every attempt"
    default_output = "keep"
    path_field = "to"

    def __init__(self, config: Config) -> None:
        self._head = RequestHead(config)
        url = config.optional_template("url")
        self._url = None if url is None else within(url, ENCODED_URL)
        if self._url and (config.template("path").shape != "/" or config.template("query").shape):
            raise InvalidConfig("url: cannot be combined with `path` or `query`")
        self._to = within(config.template("to"), FILE_PATH)
        self._sha256 = config.optional_template("sha256")
        self._bytes_max = config.integer("bytes_max")
        self._redirects = config.boolean("follow_redirects")
        self.checks_same_path = fails_on_same_path(config)

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the path, headers, destination and expected checksum."""
        if self._url is None:
            shown = self._head.path(document, context.names)
            source = {"path": shown}
        else:
            source = {"url": foreign_urls.checked_url(self._url.text(document, context.names))}
            shown = foreign_urls.displayed(source["url"])
        to = self._to.text(document, context.names)
        check_name(to)
        expected = ""
        if self._sha256 is not None:
            expected = self._sha256.text(document, context.names).strip().lower()
            if not _SHA256.fullmatch(expected):
                raise data_error(
                    f"sha256: {expected[:80]!r} is not a SHA-256 digest in hex", field="sha256"
                )
        headers = self._head.headers(document, context.names)
        return Request(
            f"GET {shown} to {to}",
            {**source, "headers": headers, "to": to, "sha256": expected},
        )

    def file_output(self, request: Request) -> FileOutput:
        """Return the destination, with the checksum or the request standing for its content."""
        body = request.body
        source = body["sha256"] or [body.get("url") or body["path"], body["headers"]]
        return FileOutput(body["to"], encode_value(source))

    async def perform(
        self, client: tuple[Http, File], request: Request, call: CallContext
    ) -> Reply:
        """Download the file, verify it and rename it into place durably."""
        http, files = client
        name = request.body["to"]
        try:
            async with transfer_limit(call):
                part = await asyncio.to_thread(
                    PartialFile.resume_or_create, files, name, call.effect_key
                )
            filename = await self._fetch(http, part, request, call)
            async with transfer_limit(call):
                await asyncio.to_thread(_verify_checksum, part, request.body["sha256"])
                await asyncio.to_thread(part.sync)
        except OSError as error:
            raise as_step_error(error, name) from None
        call.before_send()
        # Run on the event loop, so that nothing can intervene between the fencing check and the
        # rename.
        part.rename()
        await asyncio.to_thread(part.sync_directories)
        result = {"path": name, "size_bytes": part.size_bytes, "sha256": part.sha256}
        if filename:
            result["filename"] = filename
        return Reply((result,), f"{name}: {part.size_bytes} bytes")

    async def _fetch(
        self, http: Http, part: PartialFile, request: Request, call: CallContext
    ) -> str:
        """Request the content that is still missing, and return the server's name for it."""
        headers = {"Accept-Encoding": "identity", **request.body["headers"]}
        if part.size_bytes:
            headers |= {"Range": f"bytes={part.size_bytes}-", "If-Range": part.version}
        url = request.body.get("url")
        source = foreign_urls.locate(http.base_url, url) if url else {"path": request.body["path"]}
        get_request = {
            "method": "GET",
            **source,
            "headers": headers,
            "content": None,
            "redirects": self._redirects,
        }

        filename = ""

        async def receive(response: "HttpResponse", headers: dict[str, str]) -> None:
            nonlocal filename
            filename = _filename(headers.get("content-disposition", ""))
            await self._receive(
                http, response, headers, part, Request(request.target, get_request), call=call
            )

        await http.exchange(get_request, call, receive)
        return filename

    async def _receive(
        self,
        http: Http,
        response: "HttpResponse",
        headers: dict[str, str],
        part: PartialFile,
        request: Request,
        *,
        call: CallContext,
    ) -> None:
        content_range = _RANGE.fullmatch(headers.get("content-range", ""))
        total = int(content_range[2]) if content_range and content_range[2] != "*" else None
        if (
            response.status == _RANGE_NOT_SATISFIABLE
            and part.size_bytes
            and total == part.size_bytes
        ):
            return  # An earlier attempt downloaded everything but did not rename the file.
        if response.status == _PARTIAL_CONTENT and part.size_bytes:
            if content_range is None or content_range[1] != str(part.size_bytes):
                raise await _discard_and_retry(
                    part, "the server returned a different range than requested"
                )
        elif response.status == _OK:
            await asyncio.to_thread(part.restart, _strong_etag(headers))
            total = None
        elif response.status == _RANGE_NOT_SATISFIABLE and part.size_bytes:
            raise await _discard_and_retry(
                part, "the server's content is shorter than the part already downloaded"
            )
        else:
            raise await self._status_error(http, response, headers, request)
        if part.size_bytes + (response.content_length or 0) > self._bytes_max:
            raise await self._discard_too_large(part)
        await self._stream_to_file(response, part, call)
        if total is not None and part.size_bytes < total:
            message = f"incomplete download: {part.size_bytes} of {total} bytes arrived"
            raise StepError(message, error_class=ErrorClass.TRANSIENT_UNKNOWN, error_code="cut_off")

    async def _status_error(
        self, http: Http, response: "HttpResponse", headers: dict[str, str], request: Request
    ) -> StepError:
        """Return the error for a response, which may echo the signature of its URL."""
        content = http.redact_token(await read_at_most(response, ERROR_BYTES_MAX + 1))
        headers = http.redact_headers(headers)
        if self._url or response.history:
            url = str(getattr(response, "url", request.body["path"]))
            text = foreign_urls.without_signature(content.decode(errors="surrogateescape"), url)
            content = text.encode(errors="surrogateescape")
            headers = {
                name: foreign_urls.without_signature(value, url) for name, value in headers.items()
            }
        is_own = "foreign_url" not in request.body and not response.history
        login_rejected = is_own and rejects_password(http, response.status)
        error = status_error(
            request, response.status, headers, content, login_rejected=login_rejected
        )
        is_redirect = response.status in range(300, 400) and "location" in headers
        advice = "; set `follow_redirects: true`" if is_redirect else ""
        return reclassified(
            error, error.message + advice, f"http_{response.status}", error.error_class
        )

    async def _stream_to_file(
        self, response: "HttpResponse", part: PartialFile, call: CallContext
    ) -> None:
        buffer = bytearray()
        try:
            async for chunk in with_progress(response.content.iter_any(), call):
                buffer += chunk
                if part.size_bytes + len(buffer) > self._bytes_max:
                    buffer.clear()
                    raise await self._discard_too_large(part)
                if len(buffer) >= _BUFFER_BYTES:
                    block = bytes(buffer)
                    buffer.clear()
                    await asyncio.to_thread(part.append, block)
        finally:
            # Save the bytes received before a failure, so that a retry can skip them.
            if buffer:
                part.append(bytes(buffer))

    async def _discard_too_large(self, part: PartialFile) -> StepError:
        await asyncio.to_thread(part.discard)
        message = f"the response is larger than {self._bytes_max} bytes (bytes_max)"
        return StepError(message, error_class=ErrorClass.LIMIT, error_code="bytes_max")


def _filename(disposition: str) -> str:
    """Return the file name in a `Content-Disposition` header without any folders, or ""."""
    message = Message()
    message["content-disposition"] = disposition.encode(errors="replace").decode()
    try:
        parameters = message.get_params([], "content-disposition")
        # The parser puts `filename*`, which takes precedence, last.
        name = collapse_rfc2231_value(dict(parameters).get("filename", ""))
    except TypeError, ValueError:
        return ""
    name = "".join(filter(str.isprintable, re.split(r"[/\\]", name)[-1]))
    return name if name.strip(". ") else ""


def _strong_etag(headers: dict[str, str]) -> str:
    """Return the strong `ETag` of an unencoded response, or "" if there is none."""
    tag = headers.get("etag", "")
    is_plain = headers.get("content-encoding", "identity") == "identity"
    return tag if is_plain and tag.startswith('"') else ""


async def _discard_and_retry(part: PartialFile, message: str) -> StepError:
    """Delete a partial download that cannot be resumed, and return a retryable error."""
    await asyncio.to_thread(part.discard)
    return StepError(message, error_class=ErrorClass.TRANSIENT_DEFINITE, error_code="cut_off")


def _verify_checksum(part: PartialFile, expected: str) -> None:
    if not expected or part.sha256 == expected:
        return
    part.discard()
    message = f"the content does not match sha256; its checksum is {part.sha256}"
    # A resumed file may have been corrupted on disk between attempts, so retry from the start.
    error_class = ErrorClass.TRANSIENT_DEFINITE if part.is_resumed else ErrorClass.DATA
    raise StepError(message, error_class=error_class, error_code="checksum")
