"""Build the responses that a listener declares with `result` and `responses`.

Invariant: a body that does not fit its schema is never sent, nor is any of its values.
"""

import base64
import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.http.http_response import Answer
from molecule.component.http.problems import is_problem, problem
from molecule.formats.schemas.json_schema import Schema
from molecule.model.codec import lossless_json
from molecule.model.errors import InvalidConfig, MoleculeError
from molecule.model.types import shapes
from molecule.model.types.shapes import Kind, Shape

WITHOUT_BODY: Final = (204, 304)
_STATUS: Final = re.compile(r"[2-5][0-9][0-9]")
_DETAIL_LENGTH_MAX: Final = 1_000
_SUCCESSES: Final = range(200, 300)


class _NotAsDeclaredError(Exception):
    """The process produced something that the listener does not declare."""

    def __init__(self, for_caller: str, with_value: str = "") -> None:
        super().__init__(with_value or for_caller)
        self.for_caller = for_caller[:_DETAIL_LENGTH_MAX]


class Responses:
    """The declared responses. An execution's result has the lowest declared success status."""

    def __init__(self, config: Config) -> None:
        written: Mapping[str, Schema] = config.anything("responses") or {}
        for name in ("result", "responses"):
            if config.has(name) and (reply := config.text("reply")) != "result":
                raise InvalidConfig(f"{name} has no effect with reply: {reply}; remove it")
        for key in written:
            if not _STATUS.fullmatch(key):
                raise InvalidConfig(f"responses.{key}: must be a status from 200 to 599")
        self.schemas = {int(key): schema for key, schema in written.items()}
        self.status = min((each for each in self.schemas if each in _SUCCESSES), default=200)
        success = self.schemas.get(self.status)
        describes_list = success is not None and success.shape.kind is Kind.LIST
        implied = "list" if success is None or describes_list else "one"
        self.result = config.optional_text("result") or implied
        if describes_list and self.result == "one":
            raise InvalidConfig(
                f"result: the schema of status {self.status} is a list; use `result: list`"
            )
        self._describes_item = self.result == "list" and not describes_list
        self._is_xml = config.text("response_format") == "xml"
        if self._is_xml and success is None:
            raise InvalidConfig("response_format: xml needs the result's schema in `responses`")
        self.media_type = "application/xml" if self._is_xml else "application/json"

    def describes_item(self, status: int) -> bool:
        """Return whether the body is a list, and the status's schema describes one item of it."""
        return self._describes_item and status == self.status

    def shape(self, status: int) -> Shape:
        """Return the shape of the body of a declared status."""
        shape = self.schemas[status].shape
        return shapes.list_of(shape) if self.describes_item(status) else shape

    def build(
        self, outcome: Answer | Sequence[Any], *, has_dead_letters: bool = False
    ) -> tuple[Answer, str]:
        """Return the response, and the reason if the outcome is not as declared."""
        try:
            if isinstance(outcome, Answer):
                return self._from_step(outcome), ""
            if has_dead_letters and not outcome:  # A 404 or [] would claim that nothing exists.
                raise _NotAsDeclaredError("the result failed; see the execution's dead letters")
            return self._from_result(outcome), ""
        except _NotAsDeclaredError as error:
            # The execution may have had effects, so the failure is not definite.
            return problem(502, "invalid_response", error.for_caller, definite=False), str(error)

    def _from_result(self, values: Sequence[Any]) -> Answer:
        if len(values) == 1 and isinstance(values[0], list | None):
            values = values[0] or []  # As `rows: all` and `combine` output them.
        if self.result == "list":
            return self._answer(self.status, list(values))
        if not values:
            return problem(404, "not_found", "nothing was found", definite=True)
        if len(values) > 1:
            raise _NotAsDeclaredError(
                f"the process ended with {len(values)} documents, but its listener declares one; "
                "group them into one document, or set `result: list`"
            )
        return self._answer(self.status, values[0])

    def _from_step(self, answer: Answer) -> Answer:
        headers = dict(answer.headers)
        media_type = headers.get("content-type", "").partition(";")[0].strip().lower()
        is_declared = answer.status in self.schemas or self.describes_item(answer.status)
        if is_problem(answer) or not is_declared or not media_type.endswith(("/json", "+json")):
            return answer
        try:
            value = lossless_json.loads_stored(answer.body)
        except ValueError:
            raise _NotAsDeclaredError("the response's body is not valid JSON") from None
        if self._is_xml:
            del headers["content-type"]
        return self._answer(answer.status, value, headers)

    def _answer(self, status: int, value: Any, headers: Mapping[str, str] | None = None) -> Answer:
        if status in WITHOUT_BODY:
            return Answer(status, (), b"")
        if self.describes_item(status):
            items = value if isinstance(value, list) else [] if value is None else [value]
            value = [self._conform(status, item, index) for index, item in enumerate(items)]
        else:
            value = self._conform(status, value)
        if self._is_xml:
            body = _as_xml(value, self.schemas[status])
        else:
            body = lossless_json.dumps(value, default=_as_base64)
        headers = {"content-type": self.media_type, **(headers or {})}
        return Answer(status, tuple(headers.items()), body)

    def _conform(self, status: int, value: Any, *location: int) -> Any:
        if (schema := self.schemas.get(status)) is None:
            return value
        value, wrong = schema.attempt(value)
        if wrong:
            first = wrong[0]._replace(location=location + wrong[0].location)
            expected = first.expected.partition(" (")[0]  # The remark may quote the value.
            what = f"the response does not fit the schema of status {status} at {first.path}"
            fix = "correct the process or the schema"
            raise _NotAsDeclaredError(
                f"{what}: expected {expected}; {fix}", f"{what}: {first.reason}; {fix}"
            )
        return value


def _as_xml(value: Any, schema: Schema) -> bytes:
    from molecule.formats import bodies

    try:
        return bodies.encode_body(value, "xml", schema)
    except MoleculeError:
        raise _NotAsDeclaredError(
            "the response cannot be written as XML; check it for control characters, and check "
            "the schema's `xml.record`"
        ) from None


def _as_base64(value: Any) -> Any:
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    return lossless_json.serializable(value)
