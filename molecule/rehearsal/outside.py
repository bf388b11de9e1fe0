"""Mock the target systems of a test case: return its responses and record the effects.

The mocks survive every simulated worker crash.

Invariant: a request that is repeated with the same effect key gets the same response, and a `once`
effect that happens twice is recorded twice.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

import orjson

from molecule.component.contract import CallContext, Reply, Request
from molecule.definition.definition import OutputMode, StepNode
from molecule.engine import failures
from molecule.engine.documents import lineage
from molecule.engine.failures import Failure
from molecule.engine.instructions import PerformRequest, PlannedIntent
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import StepError
from molecule.model.ids import DocumentId, EffectKey
from molecule.rehearsal.invented_keys import InventedKeys
from molecule.worker import components

_BY_TRUTH: Final = {"done", "not_done"}
_ERROR: Final = {"error", "code", "message"}
_ANSWER: Final = {"status", "headers", "body"}
_KEEPING: Final = frozenset({"queue.put", "table.put"})
"""The step types whose request holds a JSON-encoded value and the key to store it under."""
_JSON: Final = "application/json"
_TEXT: Final = "text/plain; charset=utf-8"
_Key = tuple[str, EffectKey]
Heard = Mapping[_Key, Sequence[Any]]
"""The responses to each request, by step and effect key."""


class Unanswered(BaseException):
    """The test case has no usable response for an operation; the message says what to add.

    This is not an `Exception`, because those fail the document, whereas this one fails the test
    case.
    """


@dataclass(slots=True)
class Left:
    """The effect that one step had on a target system for one document."""

    step: str
    target: str
    sent: Any
    key: str = ""
    """The key of a value that was put into a queue or key table."""


@dataclass(slots=True)
class _Asked:
    """The state of a request under one effect key."""

    left: Left
    is_done: bool | None = False
    """Whether the effect happened; None if it was sent and its outcome is unknown."""
    answers: list[Any] = field(default_factory=list)
    """The responses of the last try; several if the operation made several calls, as in
    pagination.
    """
    is_fresh: bool = False
    """Whether the responses are not yet covered by a commit."""
    is_repeated: bool = False
    """Whether the worker crashed before committing the responses, so that they must be replayed."""


@dataclass(slots=True)
class Outside:
    """The mocked target systems of one execution."""

    answers: Mapping[str, Any]
    before: Heard = field(default_factory=dict)
    """The responses of an earlier run, which are replayed regardless of the order of requests."""
    heard: dict[_Key, list[Any]] = field(default_factory=dict)
    effects: list[Left] = field(default_factory=list)
    """The effects that happened, in order."""
    _asked: dict[_Key, _Asked] = field(default_factory=dict)
    _fresh: list[_Asked] = field(default_factory=list)
    _taken: dict[str, int] = field(default_factory=dict)
    _intents: dict[tuple[str, DocumentId], EffectKey] = field(default_factory=dict)

    def has_answers(self, step: StepNode) -> bool:
        """Return True if the test case defines responses for this step."""
        return step.path in self.answers

    async def wait_for(self, _ms: int) -> None:
        """Return immediately, because time is simulated when no real system is called."""

    def announce(self, intent: PlannedIntent) -> None:
        """Record which document an effect belongs to, so that `verify` can be answered."""
        self._intents[intent.step, DocumentId(intent.document)] = intent.effect_key

    async def perform(self, item: PerformRequest, call: CallContext) -> Reply | Failure:
        """Return the mocked reply or failure. Raises `MissingAnswer`."""
        tell = self._telling(item)
        if _over_http(item.step):
            # The real operation turns the mocked HTTP responses into a result or a classified
            # error.
            return await components.perform(item, HttpAnswers(tell), call)
        if item.step.type.startswith("data.") and not self.has_answers(item.step):
            # This step calls no external system and needs only a key.
            return await components.perform(item, InventedKeys(item.step.connection or ""), call)
        answer = tell()
        try:
            _raise_error(answer)
            return Reply(_values(item.step, answer), item.request.target)
        except StepError as error:
            return failures.of_error(error).at(item.step.path)

    def depart(self, item: PerformRequest) -> None:
        """Record that the request was sent and that its outcome is unknown."""
        known = self._known(item)
        if known.is_done is False:
            known.is_done = None

    def arrive(self, item: PerformRequest) -> None:
        """Record that the target applied the request.

        Only `once` effects are recorded repeatedly.
        """
        known = self._known(item)
        if known.is_done is True and item.step.effect is not Effect.ONCE:
            return
        known.is_done = True
        known.left = _left(item)
        if item.step.effect is not Effect.PURE:
            self.effects.append(known.left)

    def found_done(self, key: EffectKey) -> None:
        """Record an effect that `verify` found to have happened."""
        for (_, asked), known in self._asked.items():
            if asked == key and known.is_done is None:
                known.is_done = True
                self.effects.append(known.left)

    def unsaid(self) -> "list[_Asked]":
        """Return the requests whose responses no commit covers yet."""
        return list(self._fresh)

    def committed(self, covered: "list[_Asked]") -> None:
        """Mark requests as checkpointed, so that their responses are not replayed."""
        for known in covered:
            known.is_fresh = False
        self._fresh = [known for known in self._fresh if known.is_fresh]

    def worker_died(self) -> None:
        """Mark all uncommitted responses for replay to the next attempt."""
        for known in self._fresh:
            known.is_fresh, known.is_repeated = False, True
        self._fresh.clear()

    def _known(self, item: PerformRequest) -> _Asked:
        key = (item.step.path, item.effect_key)
        if key not in self._asked:
            self._asked[key] = _Asked(_left(item))
        return self._asked[key]

    def _telling(self, item: PerformRequest) -> Callable[[], Any]:
        """Return a function that gives the next response of the current try on each call."""
        known = self._known(item)
        again = known.answers if known.is_repeated else []
        known.answers, known.is_repeated = [], False

        def tell() -> Any:
            number = len(known.answers)
            answer = again[number] if number < len(again) else self._next(item)
            known.answers.append(answer)
            known.is_fresh = True
            self._fresh.append(known)
            return answer

        return tell

    def _next(self, item: PerformRequest) -> Any:
        key = (item.step.path, item.effect_key)
        heard, before = self.heard.setdefault(key, []), self.before.get(key)
        given = before[min(len(heard), len(before) - 1)] if before else self._given(item)
        heard.append(given)
        # Outside `verify`, `done` and `not_done` may be ordinary column names.
        asks = item.step.config.in_verify
        if asks and isinstance(given, dict) and given and set(given) <= _BY_TRUTH:
            return self._by_truth(item, given)
        return given

    def _given(self, item: PerformRequest) -> Any:
        step = item.step
        if step.path not in self.answers:
            if not step.spec.reads_outside and step.output.mode is OutputMode.KEEP:
                return []  # The step only writes, and its response is not used.
            return self._unanswered(item)
        given = self.answers[step.path]
        if isinstance(given, list):
            number = self._taken.get(step.path, 0)
            if number >= len(given):
                what = f"{step.id} is called {number + 1} times but has only {len(given)} answers"
                raise Unanswered(advice(item, f"{what} ({item.request.target})"))
            self._taken[step.path] = number + 1
            given = given[number]
        return given

    def _unanswered(self, item: PerformRequest) -> Any:
        """Handle a request that has no mocked response, by raising `MissingAnswer`."""
        raise Unanswered(advice(item, f"{item.step.id} is called ({item.request.target})"))

    def _by_truth(self, item: PerformRequest, given: Mapping[str, Any]) -> Any:
        """Return a `verify` step's `done` or `not_done` response, by the effect's real outcome."""
        name = "done" if self._is_done(item) else "not_done"
        if name not in given:
            what = f"{item.step.id} verifies an effect that is {name.replace('_', ' ')}"
            raise Unanswered(f"{what}, but its answers have no `{name}` entry")
        return given[name]

    def _is_done(self, item: PerformRequest) -> bool:
        step = item.step.path.rpartition("/")[0]
        document = DocumentId(item.effect_key.rpartition("/")[2])
        for name in lineage(document):
            key = self._intents.get((step, name))
            if key is not None:
                known = self._asked.get((step, key))
                return known is not None and known.is_done is not False
        return False


class HttpAnswers:
    """Replaces the client of an `http` connection, and returns the test case's responses."""

    response_bytes_max = 8 * 1024 * 1024
    refuses_by_503 = False
    base_url = "https://rehearsal.invalid"

    def __init__(self, take: Callable[[], Any]) -> None:
        self._take = take

    async def send(
        self, body: Mapping[str, Any], call: CallContext
    ) -> tuple[int, dict[str, str], bytes | None]:
        """Return the next response as status, lower-case headers and body."""
        del body
        answer = self._take()
        call.before_send()
        _raise_error(answer)
        if not _is_http(answer):
            told = orjson.dumps(readable(answer)).decode()
            raise Unanswered(
                f"an HTTP answer must have the form {{status, headers, body}}, but got {told[:80]}"
            )
        headers = {str(name).lower(): str(text) for name, text in answer.get("headers", {}).items()}
        content = answer.get("body")
        if content is None:
            return int(answer["status"]), headers, b""
        headers.setdefault("content-type", _TEXT if isinstance(content, str) else _JSON)
        is_text = isinstance(content, str) and "json" not in headers["content-type"]
        encoded = content.encode() if is_text else orjson.dumps(content)
        return int(answer["status"]), headers, encoded


def _is_http(answer: Any) -> bool:
    """Return True for a mapping with `status` and optionally `headers` and `body`."""
    if not isinstance(answer, dict) or set(answer) - _ANSWER:
        return False
    status, headers = answer.get("status"), answer.get("headers", {})
    return str(status).isdecimal() and isinstance(headers, dict)


def _over_http(step: StepNode) -> bool:
    """Return True if the step is mocked with HTTP responses; one that writes a file is not."""
    return step.type.startswith("http.") and not step.spec.second


def _left(item: PerformRequest) -> Left:
    step, request = item.step, item.request
    if step.type not in _KEEPING:
        return Left(step.path, request.target, sent(request))
    body = request.body
    return Left(step.path, request.target, orjson.loads(body["value"]), key=body["key"])


def sent(request: Request) -> Any:
    """Return a request's content for comparison, with bytes decoded as JSON or text."""
    body = request.body
    if isinstance(body, dict) and "content" in body:
        content = body["content"]
        try:
            return orjson.loads(content) if isinstance(content, bytes) else readable(content)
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
    return value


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
    return (rows,) if how == "all" else tuple(rows)


def advice(item: PerformRequest, what: str) -> str:
    """Return an error message that states the problem and shows the answers to add."""
    step = item.step
    over_http = _over_http(step)
    if step.config.in_verify and over_http:
        shown = "{done: {status: 200}, not_done: {status: 404}}"
    elif step.config.in_verify:
        shown = "{done: [{count: 1}], not_done: [{count: 0}]}"
    elif over_http:
        shown = "[{status: 200, body: {name: value}}]"
    else:
        shown = "[[{name: value}]]"
    return (
        f"{what}, and the test case has no answer for it; add\n  answers:\n    {step.id}: {shown}"
    )
