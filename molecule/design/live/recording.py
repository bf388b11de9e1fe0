"""Perform a request for real, and record its result as the responses of a test case.

Invariant: a recorded response contains no secret, and is small enough to be saved with a draft.
"""

import asyncio
import base64
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import islice, repeat
from typing import Any, Final, NoReturn

import orjson

from molecule.component.contract import CallContext, Reply
from molecule.component.conversions import stored_rows
from molecule.component.structure import StructuredRead
from molecule.data.lists.list_builder import ListBuilder
from molecule.data.rows.row_batches import Rows
from molecule.design import sample_types
from molecule.design.bounded_samples import Budget, Sample
from molecule.design.live.connections import DraftConnections
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import PerformRequest
from molecule.formats.reported_rows import KeepsFileRows, LocatedReply
from molecule.model.codec import lossless_json
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey
from molecule.model.types.field_types import (
    NO_TYPES,
    FieldTypes,
)
from molecule.rehearsal.mock_targets import REPEAT_LAST, readable

DOCUMENTS_MAX: Final = 100
PAGES_MAX: Final = 5
CALLS_MAX: Final = 20
BYTES_MAX: Final = 256 * 1024
"""The size of one response. A step makes no further call once its responses exceed this."""
_PAGE_BYTES_MAX: Final = 1024 * 1024
_PAGE_VALUES_MAX: Final = 1_000
_SHORTER_LISTS: Final = (100, 20, 3)
_POLL_S_MAX: Final = 2
_OF_ONE_DOCUMENT: Final = (ErrorClass.PERMANENT, ErrorClass.DATA)
_SAMPLE_FULL: Final = "sample_full"
_DROPPED_HEADERS: Final = frozenset(
    {
        *("set-cookie", "set-cookie2", "authorization", "authentication-info", "date", "server"),
        *("connection", "keep-alive", "content-length", "content-encoding", "transfer-encoding"),
    }
)


class _FirstValues(ListBuilder, KeepsFileRows):
    """Keeps the first values of a long result, and then stops the reader with a `StepError`."""

    def __init__(self) -> None:
        super().__init__(self._stop)
        self.values: list[Any] = []
        self.first_types = NO_TYPES
        self.value_types: list[FieldTypes] = []

    def add(self, value: Any, size_bytes: int = 0, types: FieldTypes = NO_TYPES) -> None:  # noqa: ARG002 - the base's signature
        if len(self.values) >= DOCUMENTS_MAX:
            self._stop()
        self.values.append(value)
        self.value_types.append(types)
        self.first_types = self.first_types or types
        self.count += 1

    def add_rows(self, rows: Rows, size_bytes: int) -> None:
        del size_bytes
        self.first_types = self.first_types or rows.types
        self.extend(rows.values(), rows.types)

    def finish(self, *, as_batches: bool = False) -> tuple[Any, ...]:
        if as_batches:  # The reader discards these values and starts again.
            self.values.clear()
            self.value_types.clear()
        return tuple(self.values)

    def _stop(self, *_: Rows) -> NoReturn:
        raise StepError("the sample is full", error_class=ErrorClass.LIMIT, error_code=_SAMPLE_FULL)


class _RecordingClient:
    """Passes requests to an HTTP client, and keeps the responses."""

    skips_probes = True

    def __init__(self, client: Any, responses: list[tuple[int, Mapping[str, str], bytes]]) -> None:
        self._client, self._responses = client, responses
        self.unrecorded = client

    def __getattr__(self, name: str) -> Any:
        return getattr(self._client, name)

    async def send(self, body: Mapping[str, Any], call: CallContext) -> Any:
        status, headers, content = await self._client.send(body, call)
        self._responses.append((status, headers, self._client.redact_token(content or b"")))
        return status, headers, content


@dataclass(slots=True)
class Recording:
    """The responses to the calls of one step, as an entry of `answers`."""

    connections: DraftConnections
    answers: list[Any] = field(default_factory=list)
    types: dict[str, str] = field(default_factory=dict)
    """The types of the fields of the rows in `answers`, as an entry of `answer_types`."""
    documents: list[Any] = field(default_factory=list)
    """The first values that the step's replies contained."""
    notes: dict[str, None] = field(default_factory=dict)
    """The ways in which the responses differ from what an execution would receive."""
    unread_rows: list[str] = field(default_factory=list)
    """The rows of a file that its reader has rejected, which `answers` cannot hold."""
    failed_response: dict[str, Any] | None = None
    """The HTTP response on which the recording ended with a failure."""
    structure: Mapping[str, Any] | None = None
    """The tables or columns of the first reply that declares any."""
    pages: list[dict[str, Any]] = field(default_factory=list)
    """The replies that `read_pages` has received."""
    reply: Reply | None = None
    """The latest reply, which may contain secrets."""
    calls: int = 0
    _rows: list[sample_types.TypedRecord] = field(default_factory=list)
    _bytes: int = 0
    _pages: int = 0
    _paged_documents: int = 0

    async def read(self, item: PerformRequest) -> Failure | None:
        """Record the next call, or repeat the last one if there are enough. Return a failure."""
        if self._is_full:
            if self.answers[-1] != REPEAT_LAST:
                self.answers.append(REPEAT_LAST)
                self.notes[
                    f"Only the first {self.calls} calls were made. Later calls repeat the last "
                    "response."
                ] = None
            return None
        reads_batches = item.step.reads_batches
        builder = _FirstValues() if reads_batches and not item.step.is_over_http else None
        options = {"list_builder": builder, "takes_long_lists": True} if builder else {}
        return await self._record(item, builder, **options)

    async def read_pages(self, item: PerformRequest, count: int) -> Failure | None:
        """Keep the values of a call's first pages instead of its responses. Return a failure."""
        while True:
            responses: list[tuple[int, Mapping[str, str], bytes]] = []
            self.calls += 1
            record = partial(_RecordingClient, responses=responses)
            reply = await self.connections.perform(
                item, record if item.step.is_over_http else lambda client: client
            )
            if isinstance(reply, Failure):
                await self._keep_failed(responses)
                return reply
            self.pages.append(await asyncio.to_thread(self._page, reply))
            if reply.next_request is None or len(self.pages) >= count:
                return None
            await asyncio.sleep(min(reply.next_delay_ms / 1_000, _POLL_S_MAX))
            key = EffectKey(f"{item.effect_key}.{len(self.pages)}")
            item = replace(item, request=reply.next_request, effect_key=key)

    def _page(self, reply: Reply) -> dict[str, Any]:
        sample = Sample(Budget(_PAGE_BYTES_MAX), _PAGE_VALUES_MAX)
        for value in reply.values:
            sample.add(readable(self.connections.redact(value)))
        return {
            "values": sample.values,
            "count": sample.total,
            "has_more": reply.next_request is not None,
            "detail": self.connections.redact(reply.detail),
        }

    async def _keep_failed(self, responses: list[tuple[int, Mapping[str, str], bytes]]) -> None:
        for answer in await asyncio.to_thread(self._of_responses, responses[-1:]):
            short = _shortened(answer, _SHORTER_LISTS[-1])
            self.failed_response = self._fitting(short) or {"status": answer["status"]}

    async def write(self, item: PerformRequest) -> Failure | None:
        """Send a write exactly once. Its response then serves every call of the step."""
        item = replace(item, step=replace(item.step, effect=Effect.ONCE))
        failure = await self._record(item, None, is_once=True)
        if failure is None and self.answers:
            self.answers.append(REPEAT_LAST)
        return failure

    def keep(self, item: PerformRequest, reply: Reply) -> None:
        """Record the reply that a step has received inside a transaction."""
        if not self._is_full:
            self._add(item, [self._of_rows(item, reply, None, is_cut=False)])

    @property
    def _is_full(self) -> bool:
        return self.calls >= CALLS_MAX or self._bytes >= BYTES_MAX

    async def _record(
        self, item: PerformRequest, builder: _FirstValues | None, **options: Any
    ) -> Failure | None:
        responses: list[tuple[int, Mapping[str, str], bytes]] = []
        is_http = item.step.is_over_http
        result = await self.connections.perform(
            item,
            lambda client: _RecordingClient(client, responses) if is_http else client,
            **options,
        )
        is_cut = isinstance(result, Failure) and result.code == _SAMPLE_FULL
        if builder is not None and is_cut:
            result = Reply(tuple(builder.values))
        if isinstance(result, Failure):
            # One document's error, such as a 404, is part of the sample. Anything else ends it.
            if not self.calls or self._pages or result.error_class not in _OF_ONE_DOCUMENT:
                await self._keep_failed(responses)
                return result
            self.notes[f"A call failed, and its error is pinned: {result.message}"] = None
            error = {"error": result.error_class.value, "code": result.code}
            answers: list[Any] = [{**error, "message": result.message}]
            if responses:
                answers = await asyncio.to_thread(self._of_responses, responses)
            return self._add(item, answers)
        self.reply = result
        rows = result.rows if isinstance(result, LocatedReply) else builder and builder.file_rows
        if rows:
            unread = islice(rows.describe_unread(), DOCUMENTS_MAX)
            self.unread_rows += self.connections.redact(list(unread))
        if is_http:
            answers = await asyncio.to_thread(self._of_responses, responses)
        else:
            is_cut = is_cut or result.next_request is not None
            answers = [await asyncio.to_thread(self._of_rows, item, result, builder, is_cut=is_cut)]
        if failure := await asyncio.to_thread(self._add, item, answers):
            return failure
        await self._describe(item, result, builder.first_types if builder else NO_TYPES)
        if not self.documents:
            first = readable(self.connections.redact(result.values[:1]))
            self.documents = _shortened(first, _SHORTER_LISTS[-1])
        if is_http and self.answers:
            await self._follow_pages(item, result)
        return None

    async def _describe(self, item: PerformRequest, reply: Reply, types: FieldTypes) -> None:
        if self.structure is None and isinstance(operation := item.step.component, StructuredRead):
            client = await self.connections.client(item.step.connections[0])
            typed = Reply(reply.values, types=reply.types or types)
            self.structure = self.connections.redact(operation.declared_structure(client, typed))

    def _add(self, item: PerformRequest, answers: list[Any]) -> Failure | None:
        self.calls += 1
        for answer in answers:
            fitting = self._fitting(answer)
            if fitting is None:
                message = f"the response is too large to pin, which allows {BYTES_MAX // 1024} KiB"
                if item.step.effect is Effect.PURE:
                    message += ": read a smaller file or list to get a sample"
                    return Failure(ErrorClass.LIMIT, "sample_too_large", message, item.step.path)
                self.notes[f"The request succeeded, but {message}."] = None
                self.answers.clear()
                break
            self.answers.append(fitting)
            self._bytes += len(lossless_json.dumps(fitting))
        return None

    def _fitting(self, answer: Any) -> Any:
        if len(lossless_json.dumps(answer)) <= BYTES_MAX:
            return answer
        for length in _SHORTER_LISTS:
            if len(lossless_json.dumps(short := _shortened(answer, length))) <= BYTES_MAX:
                self.notes[f"The response is large, so its lists are cut to {length} items."] = None
                self._bytes = BYTES_MAX  # Offsets of later pages would no longer match.
                return short
        return None

    async def _follow_pages(self, item: PerformRequest, reply: Reply) -> None:
        """End a long list early, and let the replay resolve the links between its pages."""
        if reply.next_request is None:
            self._pages = self._paged_documents = 0
            return
        client = await self.connections.client(item.step.connections[0])
        self.answers[-1]["base_url"] = client.base_url
        self._pages += bool(reply.values)
        self._paged_documents += len(reply.values)
        if self._is_full or self._pages >= PAGES_MAX or self._paged_documents >= DOCUMENTS_MAX:
            self.answers[-1]["last_page"] = True
            pages = "page was" if self._pages <= 1 else f"{self._pages} pages were"
            self.notes[f"Only the first {pages} read. An execution reads all of them."] = None
            self._pages = self._paged_documents = 0
        else:
            await asyncio.sleep(min(reply.next_delay_ms / 1_000, _POLL_S_MAX))

    def _of_responses(self, responses: list[tuple[int, Mapping[str, str], bytes]]) -> list[Any]:
        return [
            _http_answer(status, headers, content, self.connections)
            for status, headers, content in responses
        ]

    def _of_rows(
        self, item: PerformRequest, reply: Reply, builder: _FirstValues | None, *, is_cut: bool
    ) -> list[Any]:
        step = item.step
        is_one_list = "rows" in step.spec.fields and step.config.text("rows") == "all"
        is_one_list &= not stored_rows.applies_to(step.spec)
        is_one_list |= step.capabilities.outputs_one_list
        rows = list(reply.values[0] if is_one_list else reply.values)
        if is_cut or len(rows) > DOCUMENTS_MAX:
            rows = rows[:DOCUMENTS_MAX]
            self.notes[
                f"Only the first {len(rows)} records were read. An execution reads all of them."
            ] = None
        # A reader gives the types either to the list builder or in its reply.
        types = builder.value_types if builder and builder.values else repeat(reply.types)
        self._rows += ((row, own or reply.types) for row, own in zip(rows, types, strict=False))
        self.types = self.connections.redact(sample_types.shared_by(self._rows))
        values: list[Any] = sample_types.encoded(self.connections.redact(rows))
        return values


def _http_answer(
    status: int, headers: Mapping[str, str], content: bytes, connections: DraftConnections
) -> dict[str, Any]:
    """Return a response in the most readable form from which the mock restores it."""
    kept = {name: value for name, value in headers.items() if name not in _DROPPED_HEADERS}
    answer = {"status": status, "headers": connections.redact(kept)}
    if not content:
        return answer
    try:
        if "json" not in headers.get("content-type", ""):
            body = content.decode()
        elif (body := lossless_json.loads(content)) is None:
            return answer | {"body_base64": base64.b64encode(content).decode()}
    except orjson.JSONDecodeError, ValueError:
        return answer | {"body_base64": base64.b64encode(connections.redact(content)).decode()}
    return answer | {"body": connections.redact(body)}


def _shortened(value: Any, length: int) -> Any:
    if isinstance(value, dict):
        return {name: _shortened(item, length) for name, item in value.items()}
    if isinstance(value, list):
        return [_shortened(item, length) for item in value[:length]]
    return value
