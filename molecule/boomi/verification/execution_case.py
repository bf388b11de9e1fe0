"""Build a test case from the documents that a Boomi execution read and wrote."""

import base64
import re
from collections.abc import Sequence
from itertools import pairwise
from typing import Any, Final

from molecule.boomi.export_reader import ExportError
from molecule.boomi.sql import select_list
from molecule.boomi.verification.execution_documents import SavedDocument
from molecule.component.config import Config
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode
from molecule.formats.layouts import read_layout
from molecule.formats.records import ReadOptions
from molecule.formats.xml.documents import decode_xml
from molecule.model.codec import lossless_json
from molecule.model.effect import Effect
from molecule.support import sql_tokens

TRIGGER: Final = "trigger"
RESULT: Final = "result"
_WITHOUT_INPUT: Final = frozenset({"manual", "schedule"})
_FILE_FACTS: Final = {"modified": "2026-01-01T00:00:00Z", "stamp": "1"}
_SOAP: Final = "http://schemas.xmlsoap.org/soap/envelope/"

Documents = Sequence[SavedDocument]


class CaseBuilder:
    """Assigns documents to the steps of a process. Its methods raise `ExportError`."""

    def __init__(self, definition: ProcessDefinition) -> None:
        self._definition = definition
        ids = [step.id for step in definition.all_steps()]
        self._steps = {
            step.id if ids.count(step.id) == 1 else step.path: step
            for step in definition.all_steps()
            if step.kind == "operation"
            and (step.connection or step.type.startswith("queue."))
            and not step.type.startswith("data.")
            and not step.config.in_verify
        }
        self._case: dict[str, Any] = {}
        self._answers: dict[str, list[Any]] = {}
        self._expect: dict[str, Any] = {}

    def add_input(self, name: str, documents: Documents) -> str:
        """Make the documents the input or a step's responses, and return the step's name."""
        trigger = self._definition.trigger
        if not name:
            readers = self.unanswered() if trigger.type in _WITHOUT_INPUT else []
            name = _only(readers, TRIGGER, "reads")
        if name == TRIGGER and name not in self._steps:
            values = [value for item in documents for value in _values(item, trigger.config)]
            self._case.setdefault("input", []).extend(values)
            if documents and "pattern" in trigger.config:
                self._case.setdefault("trigger", {"file": documents[0].name})
            return name
        step = self._step(name, list(self._steps), TRIGGER)
        answers = self._answers.setdefault(name, [])
        if step.is_over_http:
            answers += [_response(_as_transmitted(item, step), step) for item in documents]
        elif "format" in step.spec.fields:
            answers += [_values(item, step.config) for item in documents]
            self._list_files(step, documents)
        else:
            columns = select_list.column_names(_setting(step.config, "statement", ""))
            rows = [row for item in documents for row in item.rows(columns)]
            is_row_per_call = step.type == "sql.lookup" and not step.component.outputs_one_list
            answers += rows if is_row_per_call and rows else [rows]
        return name

    def add_output(self, name: str, documents: Documents) -> str:
        """Expect a step to send the documents, or the process to return them."""
        writers = [key for key, step in self._steps.items() if _sends_documents(step)]
        name = name or _only(writers, RESULT, "writes")
        if name == RESULT and name not in writers:
            self._expect.setdefault("returned", []).extend(map(_expected, documents))
            return name
        step = self._step(name, writers, RESULT)
        sent = self._expect.setdefault("sent", {}).setdefault(name, [])
        if step.type.startswith("sql."):
            sent += [row for item in documents for row in item.rows(_written_columns(step))]
        else:
            sent += [_expected(_as_transmitted(item, step)) for item in documents]
        return name

    def unanswered(self) -> list[str]:
        """Return the steps that read documents and have none yet."""
        reads_files = any(step.type.endswith(".read") for step in self._steps.values())
        return [
            name
            for name, step in self._steps.items()
            if step.effect is Effect.PURE
            and name not in self._answers
            and not (reads_files and step.type.endswith(".list"))
        ]

    def unchecked(self) -> list[str]:
        """Return the steps whose documents the case does not compare."""
        sent = self._expect.get("sent", {})
        return [
            name
            for name, step in self._steps.items()
            if _sends_documents(step) and name not in sent
        ]

    def case(self, ignore: Sequence[str]) -> dict[str, Any]:
        """Return the fields of the test case. A write without a saved response succeeds."""
        answers: dict[str, Any] = dict(self._answers)
        for name, step in self._steps.items():
            if step.effect is not Effect.PURE and step.is_over_http:
                answers.setdefault(name, {"status": 200, "body": {}})
            elif step.effect is not Effect.PURE and step.output.mode is not OutputMode.KEEP:
                answers.setdefault(name, {})
        case = dict(self._case)
        if self._definition.trigger.type in {"manual", "called"}:
            case.setdefault("input", [{}])
        if answers:
            case["answers"] = answers
        return case | {"expect": ({"ignore": list(ignore)} if ignore else {}) | self._expect}

    def _step(self, name: str, choices: Sequence[str], other: str) -> StepNode:
        if name not in choices:
            raise ExportError(
                f"{self._definition.name} has no step {name} that could have these documents",
                hint=f"choose one of: {', '.join([*choices, other])}",
            )
        return self._steps[name]

    def _list_files(self, read: StepNode, documents: Documents) -> None:
        """Answer the step that lists the files for `read`. In Boomi, one shape does both."""
        for name, following in pairwise(self._steps):
            if self._steps[following] is read and self._steps[name].type.endswith(".list"):
                self._answers.setdefault(name, [[]])[0] += [
                    {"path": item.name, "name": item.name, "size": len(item.content)} | _FILE_FACTS
                    for item in documents
                ]


def _only(names: Sequence[str], default: str, verb: str) -> str:
    if len(names) > 1:
        raise ExportError(
            f"more than one step {verb} documents",
            hint=f"write STEP=PATH, where STEP is one of: {', '.join([*names, default])}",
        )
    return names[0] if names else default


def _sends_documents(step: StepNode) -> bool:
    tidies_files = "path" in step.spec.fields and step.type.endswith((".delete", ".move"))
    return step.effect is not Effect.PURE and not tidies_files


def _setting(config: Config, name: str, default: Any) -> Any:
    return (config.anything(name) if name in config else None) or default


def _values(document: SavedDocument, config: Config) -> list[Any]:
    """Return the values that a step or trigger makes of a document."""
    format_ = _setting(
        config, "format", "bytes" if _setting(config, "body", "") == "raw" else "auto"
    )
    if format_ == "auto":
        return [_json_or_text(document.text())]
    if format_ == "bytes":
        return [document.text()]  # A test case cannot hold bytes.
    layout = read_layout(format_, _setting(config, "layout", None))
    charset = _setting(config, "charset", "utf-8")
    return document.records(ReadOptions(format_, charset, "none", document.bytes_max, layout))


def _json_or_text(text: str) -> Any:
    try:
        return lossless_json.loads(text) if text.lstrip().startswith(("{", "[")) else text
    except ValueError:
        return text


def _as_transmitted(document: SavedDocument, step: StepNode) -> SavedDocument:
    """Add the envelope that Boomi's SOAP connector hides from a process."""
    headers = step.config.template("headers").shape if step.type == "http.request" else None
    if not isinstance(headers, dict) or "SOAPAction" not in headers:
        return document
    body = decode_xml(document.text()).strip()
    if re.match(r"<([\w.-]+:)?Envelope\b", body):
        return document
    envelope = f'<s:Envelope xmlns:s="{_SOAP}"><s:Body>{body}</s:Body></s:Envelope>'
    return SavedDocument(document.name, envelope.encode())


def _response(document: SavedDocument, step: StepNode) -> dict[str, Any]:
    text = document.text()
    if text.lstrip().startswith("<"):
        return {"status": 200, "headers": {"content-type": "text/xml; charset=utf-8"}, "body": text}
    follows_header = _setting(step.config, "response_format", "auto") == "auto"
    return {"status": 200, "body": _json_or_text(text) if follows_header else text}


def _written_columns(step: StepNode) -> list[str]:
    if statement := _setting(step.config, "statement", ""):
        return list(dict.fromkeys(one[1] for one in sql_tokens.guess(statement).parameters()))
    values = _setting(step.config, "values", None)
    return list(values.items) if values else []


def _expected(document: SavedDocument) -> Any:
    try:
        return document.content.decode()
    except UnicodeDecodeError:
        return {"content_base64": base64.b64encode(document.content).decode()}
