"""The `molecule process new` command: generate a small process and a passing test case.

Invariant: existing files are never modified.
"""

from pathlib import Path
from typing import Annotated, Final, Literal

from cyclopts import Parameter

from molecule.cli.client import output
from molecule.cli.client.failures import ExitCode, Failure
from molecule.definition.process.parser import PROCESS_NAME

TriggerType = Literal["manual", "schedule", "http.listen", "file.watch", "called"]

_TRIGGERS: Final[dict[TriggerType, str]] = {
    "manual": " {type: manual}",
    "schedule": ' {type: schedule, cron: "0 6 * * 1-5", zone: UTC, input: {name: Ada}}',
    "http.listen": " {type: http.listen, path: /NAME, reply: result}",
    "file.watch": """
  type: file.watch
  connection: inbox
  pattern: NAME-*.csv
  per: document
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


def new(
    name: Annotated[str, Parameter(help="Name of the process. Use a-z, 0-9 and hyphens.")],
    *,
    trigger: Annotated[
        TriggerType, Parameter(help="Type of trigger that starts the process. Default: manual.")
    ] = "manual",
    folder: Annotated[
        Path,
        Parameter(
            name=["--folder", "-f"],
            help="Repository folder, created if needed. Default: the current folder.",
        ),
    ] = Path(),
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
    existing = [str(path) for path in files if path.exists()]
    if existing:
        raise Failure(
            f"nothing was written, to avoid overwriting {' and '.join(existing)}",
            hint="choose another name, or edit the existing files",
        )
    files |= _supporting_files(folder, trigger)
    for path, text in files.items():
        write_new_file(path, text)
        print(path)
    folder_argument = "" if folder == Path() else f" {folder}"
    output.print_status(f"test it with: molecule process test{folder_argument}")


def _supporting_files(folder: Path, trigger: TriggerType) -> dict[Path, str]:
    """Return the supporting files that the repository still lacks."""
    files: dict[Path, str] = {}
    inbox = folder / "connections" / "inbox.yaml"
    needs_inbox = trigger == "file.watch" and not inbox.exists()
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


def write_new_file(path: Path, text: str) -> None:
    """Create a file and its folders. Raises `Failure` if the file exists."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("x", encoding="utf-8", newline="\n") as file:
            file.write(text)
    except OSError as error:
        raise Failure(f"cannot write {path}", why=error.strerror or str(error)) from None
