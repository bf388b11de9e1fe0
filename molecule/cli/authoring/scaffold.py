"""The `molecule process new` command: generate a small process and a passing test case.

Invariant: existing files are never modified.
"""

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import closing
from itertools import islice
from pathlib import Path
from typing import Annotated, Any, Final, Literal

import yaml
from cyclopts import Parameter

from molecule.cli.client import output
from molecule.cli.client.failures import ExitCode, Failure
from molecule.definition.process.parser import PROCESS_NAME
from molecule.formats.preview import Preview, Settings, Source, read_values
from molecule.formats.records import UnreadableInput
from molecule.model.errors import StepError

TriggerType = Literal["manual", "schedule", "http.listen", "file.watch", "called"]
NewFolder = Annotated[
    Path,
    Parameter(
        name=["--folder", "-f"],
        help="Repository folder, created if needed. Default: the current folder.",
    ),
]

_TRIGGERS: Final[dict[TriggerType, str]] = {
    "manual": " {type: manual}",
    "schedule": ' {type: schedule, cron: "0 6 * * 1-5", zone: UTC, input: {name: Ada}}',
    "http.listen": " {type: http.listen, path: /NAME, reply: result}",
    "file.watch": """
  type: file.watch
  connection: inbox
  pattern: NAME-*.csv
  per: document
  if_same_name: correction
  after: {completed: {move: done/}, failed: {move: failed/}}""",
    "called": " {type: called, input: {type: object, required: [name]}}",
}
_PROCESS: Final = """\
molecule: 2
process: CALLED
description: Greets each person by name. Replace this with what your process does.
owner: you@example.com
trigger:TRIGGER
steps:
  - id: greet
    type: map
    to:
      greeting: '"Hello " & name'
"""
_CASES: Final = """\
process: CALLED
cases:
  - name: greets a person by name
    input: [{name: Ada}]
    expect:
      documents: [{greeting: Hello Ada}]
"""
YAML_KEYWORDS: Final = frozenset({"null", "true", "false", "yes", "no", "on", "off", "y", "n"})
"""Names that need quotes, because YAML 1.1 or 1.2 reads them as null or a boolean."""
_ENVIRONMENT: Final = "environment: dev\n"
_INBOX: Final = "connection: inbox\nconnector: file\n"
_INBOX_SETTINGS: Final = "connections:\n  inbox: {root: /srv/inbox}\n"
_READ_A_FILE: Final = ("manual", "schedule")
"""The triggers that bring no data, so that the first step reads the file."""
_RECORDS_READ: Final = 20
_CHUNK_BYTES: Final = 256 * 1024
_NUMBER_OR_DATE: Final = re.compile(r"-?\d[\d.,/:TZ +-]*")
_PLAIN_NAME: Final = re.compile(
    r"(?!(?:and|or|in|true|false|null|function)$)[A-Za-z_]\w*", re.ASCII
)


def new(
    name: Annotated[str, Parameter(help="Name of the process. Use a-z, 0-9 and hyphens.")],
    *,
    trigger: Annotated[
        TriggerType, Parameter(help="Type of trigger that starts the process. Default: manual.")
    ] = "manual",
    folder: NewFolder = Path(),
    sample: Annotated[
        Path | None,
        Parameter(
            help="Your file, or a sample request. The process and its test case get the file's "
            "name, format and fields instead of an example's."
        ),
    ] = None,
) -> None:
    """Create a starter process and a test case for it."""
    if not PROCESS_NAME.fullmatch(name):
        raise Failure(
            f"{name} is not a valid process name",
            hint="use at most 63 characters from a-z, 0-9 and -",
            code=ExitCode.WRONG_USAGE,
        )
    yaml_name = f'"{name}"' if name[0].isdigit() or name in YAML_KEYWORDS else name
    files = {
        folder / "processes" / f"{name}.yaml": _PROCESS.replace("TRIGGER", _TRIGGERS[trigger])
        .replace("CALLED", yaml_name)
        .replace("NAME", name),
        folder / "tests" / f"{name}.yaml": _CASES.replace("CALLED", yaml_name),
    }
    if sample is not None:
        files = dict(zip(files, _texts_for_sample(name, trigger, sample), strict=True))
    refuse_existing(files, hint="choose another name, or edit the existing files")
    reads_file = sample is not None and trigger in _READ_A_FILE
    files |= _supporting_files(folder, uses_inbox=reads_file or trigger == "file.watch")
    write_new_files(files)
    folder_argument = "" if folder == Path() else f" {folder}"
    output.print_status(f"test it with: molecule process test{folder_argument}")


def _texts_for_sample(name: str, trigger: str, sample: Path) -> tuple[str, str]:
    """Return the text of the process and of its test file, without any of the file's values."""
    row, settings = _inspect(sample)
    if settings["format"] == "json" and trigger in (*_READ_A_FILE, "file.watch"):
        raise Failure(
            f"{sample} would be read as one document, and not as rows",
            hint="choose a CSV, Excel or JSON Lines file, or leave out --sample and add `split`",
        )
    steps: list[dict[str, Any]] = [
        {"id": "map-row", "type": "map", "to": {field: _reference(field) for field in row}}
    ]
    given: dict[str, Any] = {"input": [row]}
    if trigger in _READ_A_FILE:
        read = {"id": "read-file", "type": "file.read", "connection": "inbox", "path": sample.name}
        steps.insert(0, read | settings)
        given = {"input": [{}], "answers": {"read-file": [[row]]}}
    process = {
        "molecule": 2,
        "process": name,
        "description": f"Maps each record of {sample.name}. Add the steps that deliver it.",
        "owner": "you@example.com",
        "trigger": {"type": trigger, **_trigger_settings(name, trigger, sample, settings)},
        "steps": steps,
    }
    case = {"name": f"maps a record of {sample.name}", **given, "expect": {"documents": [row]}}
    return _dump(process), _dump({"process": name, "cases": [case]})


def _trigger_settings(name: str, trigger: str, sample: Path, settings: dict[str, Any]) -> Any:
    match trigger:
        case "schedule":
            return {"cron": "0 6 * * 1-5", "zone": "UTC"}
        case "http.listen":
            return {"path": f"/{name}", "reply": "result"}
        case "file.watch":
            after = {"completed": {"move": "done/"}, "failed": {"move": "failed/"}}
            watched = {"connection": "inbox", "pattern": f"*{sample.suffix}", "per": "document"}
            return watched | settings | {"if_same_name": "correction", "after": after}
        case _:
            return {}


def _inspect(sample: Path) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return an invented record with a file's fields, and the settings that read it."""

    def chunks() -> Iterator[bytes]:
        with sample.open("rb") as file:
            while chunk := file.read(_CHUNK_BYTES):
                yield chunk

    found = Preview()
    try:
        with closing(
            read_values(Source(sample.name, chunks), Settings(is_sample=True), found)
        ) as values:
            records = [one for one in islice(values, _RECORDS_READ) if isinstance(one, dict)]
    except (OSError, UnreadableInput, StepError) as error:
        hint = f"see what a process would read with: molecule preview {sample}"
        raise Failure(f"cannot read {sample}", why=str(error), hint=hint) from None
    fields = list(dict.fromkeys([*found.columns, *(name for one in records for name in one)]))
    if not fields:
        raise Failure(f"{sample} has no records with named fields", hint="choose another file")
    settings = {
        "format": found.format,
        "charset": "" if found.charset == "utf-8" else found.charset,
        "compression": "" if found.compression == "none" else found.compression,
        "layout": found.layout,
    }
    row = {field: _invented(field, [one.get(field) for one in records]) for field in fields}
    return row, {key: value for key, value in settings.items() if value}


def _invented(field: str, values: list[Any]) -> Any:
    """Return a value with the form of a field's numbers or dates, so that conversions accept it."""
    match next((one for one in values if one not in (None, "")), None):
        case bool():
            return True
        case int() | float():
            return 1
        case str(text) if _NUMBER_OR_DATE.fullmatch(text):
            return re.sub(r"\d", "1", text)
        case _:
            return f"{field} 1"


def _reference(field: str) -> str:
    if _PLAIN_NAME.fullmatch(field):
        return field
    return f"$lookup($, {json.dumps(field)})" if "`" in field or not field else f"`{field}`"


def _dump(value: Any) -> str:
    # The copy has no shared values, which would be written as aliases.
    copy = json.loads(json.dumps(value))
    return yaml.safe_dump(copy, sort_keys=False, allow_unicode=True, width=100)


def _supporting_files(folder: Path, *, uses_inbox: bool) -> dict[Path, str]:
    """Return the supporting files that the repository still lacks."""
    files: dict[Path, str] = {}
    inbox = folder / "connections" / "inbox.yaml"
    needs_inbox = uses_inbox and not inbox.exists()
    if needs_inbox:
        files[inbox] = _INBOX
    if not any((folder / "environments").glob("*.y*ml")):
        text = _ENVIRONMENT + (_INBOX_SETTINGS if needs_inbox else "")
        files[folder / "environments" / "dev.yaml"] = text
    elif needs_inbox:
        output.print_status(
            "set the `root` of the connection `inbox` in each file in environments/"
        )
    return files


def refuse_existing(paths: Iterable[Path], *, hint: str) -> None:
    """Raise `Failure` if any of the files exists."""
    if existing := [str(path) for path in paths if path.exists()]:
        message = f"nothing was written, to avoid overwriting {' and '.join(existing)}"
        raise Failure(message, hint=hint)


def write_new_files(files: Mapping[Path, str]) -> None:
    """Create files, and print their paths."""
    for path, text in files.items():
        write_new_file(path, text)
        print(path)


def write_new_file(path: Path, text: str) -> None:
    """Create a file and its folders. Raises `Failure` if the file exists."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("x", encoding="utf-8", newline="\n") as file:
            file.write(text)
    except OSError as error:
        raise Failure(f"cannot write {path}", why=error.strerror or str(error)) from None
