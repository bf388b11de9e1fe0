"""Apply the parameters, body and responses that a listener declares."""

import time
from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.http.http_response import Answer
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.connectors.http.listener._parameters import read_parameters
from molecule.connectors.http.listener._responses import Responses
from molecule.connectors.http.listener.refusals import refusal
from molecule.expression.expression import NOTHING
from molecule.expression.names import Names
from molecule.formats.schemas.json_schema import Schema
from molecule.model.document import Document
from molecule.model.errors import MoleculeError
from molecule.model.types import shapes

_JSON: Final = "application/json"
XML: Final = "application/xml"
_RECORD: Final = {"key": "record_key", "version": "source_version"}
"""The fields of `$trigger.record`, and the settings that compute them."""
_CSV: Final = "text/csv"
_FORMS: Final = ("application/x-www-form-urlencoded", "multipart/form-data")
_DATE: Final = (
    "([1-9][0-9]{3}|0001)-((0[1-9]|1[0-2])-(0[1-9]|1[0-9]|2[0-8])|(0[13-9]|1[0-2])-(29|30)"
    "|(0[13578]|1[02])-31)"
)
_LEAP_DAY: Final = "([1-9][0-9](0[48]|[2468][048]|[13579][26])|([2468][048]|[13579][26])00)-02-29"
_TIME: Final = r"([01][0-9]|2[0-3]):[0-5][0-9](:[0-5][0-9](\.[0-9]{1,12})?)?"
_PATTERNS: Final = {
    "time-local": f"^{_TIME}$",
    "date-time-local": f"^({_DATE}|{_LEAP_DAY})([T ]{_TIME})?$",
}


class DeclaredApi:
    """The `ListenerApi` of an `http.listen` trigger."""

    def __init__(self, config: Config) -> None:
        self.parameters = read_parameters(config.text("path"), config.anything("parameters"))
        self.body: Schema | None = config.anything("schema")
        self.responses = Responses(config)
        self._record = {
            name: config.expression(field) for name, field in _RECORD.items() if config.has(field)
        }
        self.declares_request = any(map(config.has, ("parameters", "schema", *_RECORD.values())))
        self.declares_responses = config.has("result") or config.has("responses")

    @property
    def trigger_shape(self) -> shapes.Shape:
        """The shape of `$trigger`."""
        path, query = (
            {each.name: each.shape for each in self.parameters if each.location == location}
            for location in ("path", "query")
        )
        parts = {
            "path": shapes.object_of(path),
            "query": shapes.object_of(query, is_open=not query),
        }
        return shapes.object_of(parts, is_open=True)

    @cached_property
    def body_media_types(self) -> tuple[str, ...]:
        """The media types in which a caller can send the declared body."""
        shape = self.body.shape if self.body else shapes.UNKNOWN
        fields = (shape if shape.items is None else shape.items).fields.values()
        if not fields:
            return (_JSON,)
        has_element = shape.items is None or "record" in shape.annotations.get("xml", {})
        nesting = (_JSON, XML) if has_element else (_JSON,)
        if any(each.kind in (shapes.Kind.OBJECT, shapes.Kind.LIST) for each in fields):
            return nesting
        return (*nesting, _FORMS[0] if shape.items is None else _CSV)

    def read_request(self, document: Document) -> Document:
        """Return a request with its declared types. Raises `StepError`."""
        # A test case need not describe a request.
        if isinstance(sent := document.properties.get(TRIGGER_PROPERTY), dict):
            facts = {**sent, **{part: dict(sent.get(part) or {}) for part in ("path", "query")}}
            for parameter in self.parameters:
                values = facts[parameter.location]
                values[parameter.name] = parameter.read(values)
            document = replace(
                document, properties={**document.properties, TRIGGER_PROPERTY: facts}
            )
        if self.body is not None:
            value = self._read_body(self.body, document)
            types = self.body.types(value)
            document = replace(document, value=value, media_type=_JSON, types=types)
        return self._with_record(document) if self._record else document

    def _with_record(self, document: Document) -> Document:
        """Add `$trigger.record`. A missing version is null, which fails a versioned write."""
        names = Names(now_ms=time.time_ns() // 1_000_000)
        values = {name: one.value(document, names) for name, one in self._record.items()}
        record = {name: None if value is NOTHING else value for name, value in values.items()}
        facts = {**(document.properties.get(TRIGGER_PROPERTY) or {}), "record": record}
        return replace(document, properties={**document.properties, TRIGGER_PROPERTY: facts})

    def respond(
        self, outcome: Answer | Sequence[Any], *, has_dead_letters: bool = False
    ) -> tuple[Answer, str]:
        """Return the response, and the reason if the outcome is not as declared."""
        return self.responses.build(outcome, has_dead_letters=has_dead_letters)

    def _read_body(self, schema: Schema, document: Document) -> Any:
        if document.media_type.endswith(("/xml", "+xml")):
            return _read_records(schema, document, "xml")
        if document.media_type == _CSV and _CSV in self.body_media_types:
            return _read_records(schema, document, "csv")
        value, wrong = schema.attempt(document.value)
        if wrong:
            raise refusal("body", wrong[0].path, wrong[0].reason)
        # JSON has types of its own, so a caller must send those of the OpenAPI description.
        if document.media_type not in _FORMS and (
            first := self._published.first_error(document.value)
        ):
            raise refusal("body", *first)
        return value

    @cached_property
    def _published(self) -> Schema:
        return Schema(with_patterns(self.body.source) if self.body else True, checks_formats=True)


def with_patterns(schema: Any) -> Any:
    """Return a copy of a JSON Schema that spells out the formats that few tools know."""
    if isinstance(schema, list):
        return [with_patterns(item) for item in schema]
    if not isinstance(schema, dict):
        return schema
    copy = {key: with_patterns(item) for key, item in schema.items()}
    if isinstance(name := schema.get("format"), str) and name in _PATTERNS:
        copy.setdefault("pattern", _PATTERNS[name])
    return copy


def _read_records(schema: Schema, document: Document, format_: str) -> Any:
    from molecule.formats import bodies
    from molecule.formats.records import UnreadableInput

    headers = document.properties.get(TRIGGER_PROPERTY, {}).get("headers", {})
    declared = headers.get("content-type", "").lower().partition("charset=")[2]
    charset = declared.partition(";")[0].strip('" ') or "utf-8"
    try:
        value, _ = bodies.decode_body(document.value, format_, schema, charset=charset)
    except UnreadableInput as error:
        raise refusal("body", "$", str(error)) from None
    except MoleculeError as error:
        field = str(error.facts.get("path", "$"))
        raise refusal("body", field, error.message.replace(f"{field}: ", "", 1)) from None
    if not isinstance(value, list) or schema.shape.items is not None:
        return value
    if len(value) != 1:
        raise refusal("body", "$", f"expected one record, got {len(value)}")
    return value[0]
