"""Mock the target systems of a test case: return its responses and record the effects.

The mocks survive every simulated worker crash.

Invariant: a request that is repeated with the same effect key gets the same response, and a `once`
effect that happens twice is recorded twice.
"""

import base64
import binascii
import hashlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final

import orjson
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from molecule.component.batches.binary_fields import with_bytes
from molecule.component.contract import CallContext, Reply, Request
from molecule.component.conversions import stored_rows
from molecule.data.lists.document_lists import lineage
from molecule.definition.imported import examples, file_writer
from molecule.definition.process.model import OutputMode, StepNode
from molecule.engine.protocol import failures
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import BlockInput, PerformRequest, PlannedIntent
from molecule.model.codec import lossless_json
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId, EffectKey
from molecule.model.types.field_types import NO_TYPES, FieldTypes, is_binary, value_type
from molecule.model.types.typed_values import plain
from molecule.worker.steps import block_steps, component_calls

_VERIFY_FIELDS: Final = {"done", "not_done"}
_ERROR: Final = {"error", "code", "message"}
_ANSWER: Final = {"status", "headers", "body", "body_base64", "base_url", "last_page"}
REPEAT_LAST: Final = {"repeat_last": True}
"""Ends a list of responses whose last one also serves every further call."""
_STORING_STEPS: Final = frozenset({"queue.put", "signal.send", "site.send", "table.put"})
"""The step types whose request holds a JSON-encoded value and the key to store it under."""
_JSON: Final = "application/json"
_TEXT: Final = "text/plain; charset=utf-8"
_Key = tuple[str, EffectKey]
Responses = Mapping[_Key, Sequence[Any]]
"""The responses to each request, by step and effect key."""


class MissingAnswer(BaseException):
    """The test case has no usable response for an operation; the message says what to add.

    This is a `BaseException` because it must fail the whole test case. An ordinary `Exception`
    would only fail the current document.
    """


@dataclass(slots=True)
class RecordedEffect:
    """The effect that one step had on a target system for one document."""

    step: str
    target: str
    sent: Any
    key: str = ""
    """The key of a value that was put into a queue or key table."""
    body: Any = None
    """The request's body as it is, whereas `sent` is decoded for display."""
    types: FieldTypes = field(default_factory=dict)
    """The declared types of the fields that were sent."""


@dataclass(slots=True)
class _RequestState:
    """The state of a request under one effect key."""

    effect: RecordedEffect
    is_done: bool | None = False
    """Whether the effect happened; None if it was sent and its outcome is unknown."""
    answers: list[Any] = field(default_factory=list)
    """The responses of the last try; several if the operation made several calls, as in
    pagination.
    """
    is_uncommitted: bool = False
    """Whether the responses were given after the execution's last checkpoint."""
    is_repeated: bool = False
    """Whether the worker crashed before committing the responses, so that they must be replayed."""
    nested: list[RecordedEffect] | None = None
    """For a block, the effects of its steps, which happen together."""
    reply: Reply | None = None
    """For a block, its result, which a repeat gets without running the steps."""

    @property
    def effects(self) -> list[RecordedEffect]:
        return [self.effect] if self.nested is None else self.nested


@dataclass(slots=True)
class MockTargets:
    """The mocked target systems of one execution."""

    answers: Mapping[str, Any]
    before: Responses = field(default_factory=dict)
    """The responses of an earlier run, which are replayed regardless of the order of requests."""
    answer_types: Mapping[str, FieldTypes] = field(default_factory=dict)
    """The types of the fields of the rows in `answers`, by step path."""
    responses: dict[_Key, list[Any]] = field(default_factory=dict)
    effects: list[RecordedEffect] = field(default_factory=list)
    """The effects that happened, in order."""
    _requests: dict[_Key, _RequestState] = field(default_factory=dict)
    _uncommitted: list[_RequestState] = field(default_factory=list)
    _taken: dict[str, int] = field(default_factory=dict)
    _intents: dict[tuple[str, DocumentId], EffectKey] = field(default_factory=dict)

    def has_answers(self, step: StepNode) -> bool:
        """Return True if the test case defines responses for this step."""
        return step.path in self.answers

    async def wait_for(self, _ms: int) -> None:
        """Return immediately, because time is simulated when no real system is called."""

    def record_intent(self, intent: PlannedIntent) -> None:
        """Record which document an effect belongs to, so that `verify` can be answered."""
        self._intents[intent.step, DocumentId(intent.document)] = intent.effect_key

    async def perform(self, item: PerformRequest, call: CallContext) -> Reply | Failure:
        """Return the mocked reply or failure. Raises `MissingAnswer`."""
        if item.block is not None:
            return await self._perform_block(item, item.block, call)
        next_answer = self._responder(item)
        if item.step.is_over_http:
            # The real operation turns the mocked HTTP responses into a result or a classified
            # error.
            client = MockHttpClient(next_answer)
            result = await component_calls.perform(item, client, call)
            if client.is_last_page and isinstance(result, Reply):
                return replace(result, next_request=None)
            return result
        if item.step.type.startswith("data.") and not self.has_answers(item.step):
            # This step calls no external system and needs only a key.
            return await component_calls.perform(
                item, FakeCryptoKeys(item.step.connection or ""), call
            )
        answer = next_answer()
        try:
            _raise_error(answer)
            types = self.answer_types.get(item.step.path, NO_TYPES)
            values, types = with_whole_bytes(_values(item.step, answer), types)
            return Reply(values, item.request.target, types=types)
        except StepError as error:
            return failures.from_error(error).at(item.step.path)

    async def _perform_block(
        self, item: PerformRequest, block: BlockInput, call: CallContext
    ) -> Reply | Failure:
        """Run the nested steps. The block's own answer, if it has one, is that of the commit."""
        state, nested = self._state_of(item), []
        if state.is_done and state.reply is not None:
            return state.reply

        async def send(member: PerformRequest) -> Reply | Failure:
            if member.step.effect is not Effect.PURE:
                nested.append(_effect_of(member))
            return await self.perform(member, call)

        result = await block_steps.simulate(item, block, block.document, send)
        if isinstance(result, Reply):
            state.nested, state.reply = nested, result
            if self.has_answers(item.step):
                commit = await self.perform(replace(item, block=None), call)
                return commit if isinstance(commit, Failure) else result
        return result

    def mark_outcome_unknown(self, item: PerformRequest) -> None:
        """Record that the request was sent and that its outcome is unknown."""
        state = self._state_of(item)
        if state.is_done is False:
            state.is_done = None

    def mark_applied(self, item: PerformRequest) -> None:
        """Record that the target applied the request.

        A repeated request is recorded as a second effect only if its effect class is `once`.
        """
        state = self._state_of(item)
        if state.is_done is True and item.step.effect is not Effect.ONCE:
            return
        state.is_done = True
        state.effect = _effect_of(item)
        if item.step.effect is not Effect.PURE:
            self.effects += state.effects

    def mark_verified_done(self, key: EffectKey) -> None:
        """Record an effect that `verify` found to have happened."""
        for (_, effect_key), state in self._requests.items():
            if effect_key == key and state.is_done is None:
                state.is_done = True
                self.effects += state.effects

    def uncommitted(self) -> list[_RequestState]:
        """Return the requests that got a response after the execution's last checkpoint."""
        return list(self._uncommitted)

    def mark_committed(self, covered: list[_RequestState]) -> None:
        """Mark requests as checkpointed, so that their responses are not replayed."""
        for state in covered:
            state.is_uncommitted = False
        self._uncommitted = [state for state in self._uncommitted if state.is_uncommitted]

    def worker_died(self) -> None:
        """Mark all uncommitted responses for replay to the next attempt."""
        for state in self._uncommitted:
            state.is_uncommitted, state.is_repeated = False, True
        self._uncommitted.clear()

    def _state_of(self, item: PerformRequest) -> _RequestState:
        key = (item.step.path, item.effect_key)
        if key not in self._requests:
            self._requests[key] = _RequestState(_effect_of(item))
        return self._requests[key]

    def _responder(self, item: PerformRequest) -> Callable[[], Any]:
        """Return a function that supplies the request's next mocked response on each call.

        Responses that a crashed worker received but did not commit are replayed first.
        """
        state = self._state_of(item)
        again = state.answers if state.is_repeated else []
        state.answers, state.is_repeated = [], False

        def next_answer() -> Any:
            number = len(state.answers)
            answer = again[number] if number < len(again) else self._next(item)
            state.answers.append(answer)
            state.is_uncommitted = True
            self._uncommitted.append(state)
            return answer

        return next_answer

    def _next(self, item: PerformRequest) -> Any:
        key = (item.step.path, item.effect_key)
        history, before = self.responses.setdefault(key, []), self.before.get(key)
        configured = (
            before[min(len(history), len(before) - 1)] if before else self._configured_answer(item)
        )
        history.append(configured)
        # Outside `verify`, `done` and `not_done` may be ordinary column names.
        is_verify = item.step.config.in_verify
        if (
            is_verify
            and isinstance(configured, dict)
            and configured
            and set(configured) <= _VERIFY_FIELDS
        ):
            return self._verify_answer(item, configured)
        return configured

    def _configured_answer(self, item: PerformRequest) -> Any:
        step = item.step
        if step.path not in self.answers:
            if not step.spec.reads_outside and step.output.mode is OutputMode.KEEP:
                return []  # The step only writes, and its response is not used.
            return self._unanswered(item)
        configured = self.answers[step.path]
        if isinstance(configured, list):
            number = self._taken.get(step.path, 0)
            if len(configured) > 1 and configured[-1] == REPEAT_LAST:
                number = min(number, len(configured) - 2)
            if number >= len(configured):
                problem = (
                    f"{step.id} makes call {number + 1} ({item.request.target}), beyond the "
                    f"{len(configured)} listed in `answers`"
                )
                raise MissingAnswer(missing_answer_message(item, problem))
            self._taken[step.path] = number + 1
            configured = configured[number]
        return configured

    def _unanswered(self, item: PerformRequest) -> Any:
        """Handle a request that has no mocked response, by raising `MissingAnswer`."""
        raise MissingAnswer(
            missing_answer_message(item, f"{item.step.id} is called ({item.request.target})")
        )

    def _verify_answer(self, item: PerformRequest, configured: Mapping[str, Any]) -> Any:
        """Return a `verify` step's `done` response if the effect happened, or else `not_done`."""
        name = "done" if self._is_done(item) else "not_done"
        if name not in configured:
            problem = f"{item.step.id} verifies an effect that is {name.replace('_', ' ')}"
            raise MissingAnswer(f"{problem}, but its answers have no `{name}` entry")
        return configured[name]

    def _is_done(self, item: PerformRequest) -> bool:
        step = item.step.path.rpartition("/")[0]
        document = DocumentId(item.effect_key.rpartition("/")[2])
        for name in lineage(document):
            key = self._intents.get((step, name))
            if key is not None:
                state = self._requests.get((step, key))
                return state is not None and state.is_done is not False
        return False


class MockHttpClient:
    """Replaces the client of an `http` connection, and returns the test case's responses."""

    response_bytes_max = 8 * 1024 * 1024
    treat_503_as_definite = False
    content_type = ""
    refused_if = None
    sends_password = False
    skips_probes = True
    unrecorded = None
    base_url = "https://rehearsal.invalid"

    def __init__(self, take: Callable[[], Any]) -> None:
        self._take = take
        self.is_last_page = False
        """Whether the list ends with the latest response, even if that names a next page."""

    def redact_token(self, content: bytes) -> bytes:
        """Return `content`, because a mock has no access token."""
        return content

    def redact_headers(self, headers: Mapping[str, str]) -> dict[str, str]:
        """Return `headers`, because a mock has no access token."""
        return dict(headers)

    async def send(
        self, body: Mapping[str, Any], call: CallContext
    ) -> tuple[int, dict[str, str], bytes | None]:
        """Return the next response as status, lower-case headers and body."""
        del body
        answer = self._take()
        call.before_send()
        _raise_error(answer)
        if not _is_http(answer):
            encoded_answer = lossless_json.dumps(readable(answer)).decode()
            raise MissingAnswer(
                f"an HTTP answer must have the form {{status, headers, body}}, "
                f"but got {encoded_answer[:80]}"
            )
        headers = {str(name).lower(): str(text) for name, text in answer.get("headers", {}).items()}
        self.base_url = str(answer.get("base_url", self.base_url))
        self.is_last_page = answer.get("last_page") is True
        if "body_base64" in answer:
            try:
                return int(answer["status"]), headers, base64.b64decode(str(answer["body_base64"]))
            except binascii.Error, ValueError:
                raise MissingAnswer("the `body_base64` of an HTTP answer is not Base64") from None
        content = answer.get("body")
        if content is None:
            return int(answer["status"]), headers, b""
        headers.setdefault("content-type", _TEXT if isinstance(content, str) else _JSON)
        is_text = isinstance(content, str) and "json" not in headers["content-type"]
        encoded = content.encode() if is_text else lossless_json.dumps(content)
        return int(answer["status"]), headers, encoded


def _is_http(answer: Any) -> bool:
    """Return True for a mapping with `status` and optionally `headers` and `body`."""
    if not isinstance(answer, dict) or set(answer) - _ANSWER:
        return False
    status, headers = answer.get("status"), answer.get("headers", {})
    return str(status).isdecimal() and isinstance(headers, dict)


def _effect_of(item: PerformRequest) -> RecordedEffect:
    step, request = item.step, item.request
    if step.type not in _STORING_STEPS:
        return RecordedEffect(
            step.path,
            request.target,
            request_content(request),
            body=request.body,
            types=request.types,
        )
    body = request.body
    return RecordedEffect(
        step.path, request.target, lossless_json.loads_stored(body["value"]), key=body["key"]
    )


def request_content(request: Request) -> Any:
    """Return a request's content for comparison, with bytes decoded as JSON or text."""
    body = request.body
    if isinstance(body, dict) and "content" in body:
        content = body["content"]
        try:
            return (
                lossless_json.loads_stored(content)
                if isinstance(content, bytes)
                else readable(content)
            )
        except orjson.JSONDecodeError:
            return readable(content)
    return readable(body)


def readable(value: Any) -> Any:
    """Return the value with bytes decoded to text, so that it can be compared and displayed."""
    if isinstance(value, bytes):
        return value.decode("utf-8", "backslashreplace")
    if isinstance(value, Mapping):
        return {str(name): readable(item) for name, item in value.items()}
    if isinstance(value, list | tuple):
        return [readable(item) for item in value]
    return plain(value)


def with_whole_bytes(
    values: tuple[Any, ...], types: FieldTypes
) -> tuple[tuple[Any, ...], FieldTypes]:
    """Decode the values that are binary as a whole, such as files. Raises `StepError`."""
    declared = value_type("", types)
    if not is_binary(declared):
        return values, types
    return tuple(with_bytes(one, declared) for one in values), NO_TYPES


def _raise_error(answer: Any) -> None:
    if isinstance(answer, dict) and "error" in answer and set(answer) <= _ERROR:
        error = ErrorClass(answer["error"])
        code = str(answer.get("code", "")) or error.value
        message = str(answer.get("message", f"the test case responds with the error {error.value}"))
        raise StepError(message, error_class=error, error_code=code)


def _values(step: StepNode, answer: Any) -> tuple[Any, ...]:
    rows = answer if isinstance(answer, list) else [answer]
    how = step.config.text("rows") if "rows" in step.spec.fields else "each"
    if how == "one" and len(rows) != 1:
        message = f"rows: expected exactly one row, got {len(rows)}"
        raise StepError(message, error_class=ErrorClass.DATA)
    if how == "one_or_null" and len(rows) > 1:
        message = f"rows: expected at most one row, got {len(rows)}"
        raise StepError(message, error_class=ErrorClass.DATA)
    returned = step.capabilities.returned_columns
    if returned and returned.field and step.output.joins:
        return ({returned.field: rows},)
    return (rows,) if returns_one_list(step) else tuple(rows)


def returns_one_list(step: StepNode) -> bool:
    """Return whether a read outputs all of its rows as one document."""
    if stored_rows.applies_to(step.spec):
        return False
    is_all = "rows" in step.spec.fields and step.config.text("rows") == "all"
    return is_all or step.capabilities.outputs_one_list


def missing_answer_message(item: PerformRequest, problem: str) -> str:
    """Return an error message that states the problem and shows the answers to add."""
    snippet = f"  answers:\n    {item.step.id}: {example_answers(item.step)}"
    return f"{problem}, and the test case has no answer for it; add\n{snippet}"


def example_answers(step: StepNode) -> str:
    """Return an example of a step's entry in `answers`, in YAML."""
    if step.config.in_verify and step.is_over_http:
        return "{done: {status: 200}, not_done: {status: 404}}"
    if step.config.in_verify:
        return "{done: [{count: 1}], not_done: [{count: 0}]}"
    if step.spec.output_schema is not None and step.spec.output_schema.root:
        result = examples.of(step.spec.output_schema)
        return file_writer.flow(
            [{"status": 200, "body": result} if step.is_over_http else [result]]
        )
    return "[{status: 200, body: {name: value}}]" if step.is_over_http else "[[{name: value}]]"


class FakeCryptoKeys:
    """Replaces the client of a `data` connection, so that no real secret is read.

    Invariant: a connection has the same keys in every test case.
    """

    def __init__(self, connection: str) -> None:
        self._secret = hashlib.sha256(f"rehearsal/{connection}".encode()).digest()

    def secrets(self) -> Sequence[bytes]:
        """Return a single 32-byte secret."""
        return [self._secret]

    def signing_key(self) -> Ed25519PrivateKey:
        """Return the private signing key."""
        return Ed25519PrivateKey.from_private_bytes(self._secret)

    def checking_keys(self) -> Sequence[Ed25519PublicKey]:
        """Return the public key that matches the signing key."""
        return [self.signing_key().public_key()]
