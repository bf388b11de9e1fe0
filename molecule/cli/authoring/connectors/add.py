"""The `molecule connector add` command: copy an application's profile into a repository.

Invariant: existing connections and their settings are never modified.
"""

import contextlib
import re
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from textwrap import indent
from typing import Annotated, Any, Final

from cyclopts import Parameter

from molecule.cli.client import output
from molecule.cli.client.failures import ExitCode, Failure
from molecule.component.conversions import plain_yaml
from molecule.component.registry import discover_lazily
from molecule.definition.imported import (
    catalog,
    components,
    connector_file,
    examples,
    file_writer,
    profile_connection,
)
from molecule.definition.imported.connector_file import ConnectorFile
from molecule.definition.imported.profile_connection import NewConnection
from molecule.model.errors import InvalidConfig

_CONNECTIONS: Final = re.compile(
    r"^connections: *(?:#.*)?\n(?=(?:\s*#.*\n|\s*\n)*( +))", re.MULTILINE
)


def add(
    application: Annotated[
        str, Parameter(help="Name of an application, or path of a profile. Omit it to list them.")
    ] = "",
    *,
    set_: Annotated[
        tuple[str, ...],
        Parameter(name="--set", help="Answer a question of the application, as NAME=VALUE."),
    ] = (),
    name: Annotated[
        str, Parameter(help="Prefix of the steps. Default: the name of the application.")
    ] = "",
    connection: Annotated[
        str, Parameter(help="Name of the connection to write. Default: the prefix of the steps.")
    ] = "",
    folder: Annotated[
        Path,
        Parameter(name=["--folder", "-f"], help="Repository folder. Default: the current folder."),
    ] = Path(),
    force: Annotated[
        bool, Parameter(help="Replace a copy that has edits outside `overrides`.")
    ] = False,
) -> None:
    """Add an application's steps, record types and connection to a repository. Needs no cluster.

    Adding it again updates connectors/NAME.yaml, and keeps the overrides and the connection.
    """
    if not application:
        _list()
        return
    addition = prepare(
        application,
        parse_answers(set_),
        folder=folder,
        name=name,
        connection=connection,
        force=force,
    )
    addition.write()
    if addition.previous is None or addition.new is not None:
        _print_next_steps(addition)


@dataclass(frozen=True, slots=True)
class Addition:
    """A profile and its connection, which are checked but not yet written."""

    folder: Path
    path: Path
    content: bytes
    previous: bytes | None
    file: ConnectorFile
    connection: str
    existing: Path | None
    """The connection's file, if the repository already has it."""
    new: NewConnection | None

    @property
    def title(self) -> str:
        """The application's name for people."""
        return self.file.api.title or self.path.stem

    def write(self) -> None:
        """Write the files, and print what has changed."""
        path, file, previous = self.path, self.file, self.previous
        if self.content != previous:
            write_file(path, self.content)
        _print(f"{path}: {_outcome(file, previous)}")
        if self.existing:
            _print(f"{self.existing}: kept as it is")
            if previous is None or connector_file.read(previous).connection != file.connection:
                _print(
                    f"Compare it with the `connection` section of {path}, which is new or changed."
                )
        if self.new is not None:
            _write_connection(self.folder, self.new)

    def tasks(self) -> list[str]:
        """Return what the user must do before the connection works."""
        new, tasks = self.new, list(self.file.application.get("setup") or ())
        for credential, about in new.credentials.items() if new else ():
            label = about.get("title") or "the secret"
            if new and profile_connection.is_connected_by_sign_in(new, credential):
                tasks.append(
                    f"{label}: deploy, and choose Connect on the connection in the console."
                )
            else:
                tasks.append(f"{label}: store it with `molecule credential set {credential}`.")
        if new is None and not self.file.connection:
            tasks.append(
                f"Write connections/{self.connection}.yaml, because the profile describes none."
            )
        return tasks

    def print_maturity(self) -> None:
        """Warn of a profile that has only met a mock."""
        if self.file.application.get("maturity", "mock") != "real":
            print()
            _print(
                f"This profile has not been run against the real {self.title}. Try it on a test "
                "account before you rely on it."
            )


def prepare(
    application: str,
    answers: Mapping[str, str],
    *,
    folder: Path,
    name: str = "",
    connection: str = "",
    force: bool = False,
    prefix: str = "",
) -> Addition:
    """Ask the remaining questions, and return what to write. `--set` takes names after `prefix`."""
    name = name or Path(application).stem
    connection = connection or name
    path = folder / connector_file.FOLDER / f"{name}.yaml"
    existing = next((folder / "connections").glob(f"**/{connection}.yaml"), None)
    if existing and answers:
        hint = "edit its settings in environments/, or add another with --connection NAME"
        raise Failure(f"{existing} already exists, so --set would have no effect", hint=hint)
    try:
        components.check_name(name, discover_lazily())
        path = next(path.parent.glob(f"**/{path.name}"), path)
        previous = _read(path) if path.exists() else None
        content = profile_connection.updated(_profile(application), previous, force=force)
        file = connector_file.read(content)
        components.components_of(name, file, discover_lazily())
        new = None
        if file.connection and not existing:
            asked = file.connection.get("ask") or {}
            answers = completed(asked, answers, asker="the connection", prefix=prefix)
            new = profile_connection.connection_for(name, file, answers, connection)
    except InvalidConfig as error:
        why = output.escape_control_characters(error.message)
        raise Failure(f"cannot add {application} as {path}", why=why) from None
    return Addition(folder, path, content, previous, file, connection, existing, new)


def _list() -> None:
    files = {name: connector_file.read(catalog.content(name)) for name in catalog.names()}
    rows = [
        {
            "name": name,
            "tested_with": file.application.get("tested_with") or "a mock",
            "summary": file.application.get("summary", ""),
        }
        for name, file in files.items()
    ]
    output.print_table(rows, ("name", "tested_with", "summary"))
    print("\nAdd one with: molecule connector add NAME")


def _profile(application: str) -> bytes:
    is_path = "/" in application or application.endswith((".yaml", ".yml"))
    content = _read(Path(application)) if is_path else catalog.content(application)
    if not connector_file.read(content).is_profile:
        raise InvalidConfig(
            "the file is no profile; for an API description, use `connector import`"
        )
    return content


def parse_answers(pairs: tuple[str, ...]) -> dict[str, str]:
    """Return the values of `--set` by name."""
    if not all("=" in pair for pair in pairs):
        raise Failure("--set needs NAME=VALUE", code=ExitCode.WRONG_USAGE)
    return {key: value for key, _, value in (pair.partition("=") for pair in pairs)}


def completed(
    asked: Mapping[str, Any], answers: Mapping[str, str], *, asker: str, prefix: str
) -> dict[str, str]:
    """Ask the remaining questions on a terminal. Elsewhere, each needs a default."""
    questions = {key: one or {} for key, one in asked.items()}
    remaining = {key: one for key, one in questions.items() if key not in answers}
    if answers.keys() - questions.keys():
        return dict(answers)  # The misspelled name is the error to report.
    if sys.stdin.isatty():
        return {**answers, **{key: _ask(key, one) for key, one in remaining.items()}}
    if missing := {key: one for key, one in remaining.items() if one.get("default") is None}:
        titles = ", ".join(one.get("title") or key for key, one in missing.items())
        flags = (f"--set {prefix}{k}={x.get('example', 'VALUE')}" for k, x in missing.items())
        raise Failure(
            output.escape_control_characters(f"{asker} needs: {titles}"),
            hint=output.escape_control_characters(f"add {' '.join(flags)}"),
            code=ExitCode.WRONG_USAGE,
        )
    return dict(answers)


def _ask(key: str, question: Mapping[str, Any]) -> str:
    if question.get("description"):
        _print(question["description"])
    example = f", such as {question['example']}" if "example" in question else ""
    default = f" [{question['default']}]" if "default" in question else ""
    prompt = f"{question.get('title') or key}{default or example}: "
    while True:
        try:
            answer = input(output.escape_control_characters(prompt))
            return profile_connection.checked_answer(key, question, answer)
        except InvalidConfig as error:
            _print(error.message)
        except EOFError:
            raise Failure(f"{key} was not answered, so nothing was written") from None


def _outcome(file: ConnectorFile, previous: bytes | None) -> str:
    if previous is None:
        steps = output.pluralize(len(file.api.operations), "step")
        return f"{steps} and {output.pluralize(len(file.records), 'record type')}"
    old = connector_file.read(previous)
    if old == file:
        return "already up to date"
    removed = sorted(old.api.operations.keys() - file.api.operations.keys())
    kept = ", with your overrides" if old.overrides else ""
    return f"updated{kept}" + (f"; it no longer has {', '.join(removed)}" if removed else "")


def _write_connection(folder: Path, new: NewConnection) -> None:
    """Write the connection's file, and its settings for `dev` or the only environment."""
    path = folder / "connections" / f"{new.name}.yaml"
    write_file(path, new.text().encode())
    _print(f"{path}: a connection to the application")
    files = sorted((folder / "environments").glob("*.y*ml"))
    target = files[0] if len(files) == 1 else folder / "environments" / "dev.yaml"
    before = _read(target) if target in files else b"" if files else b"environment: dev\n"
    if after := _with_entry(before, new):
        write_file(target, after)
        _print(f"{target}: the connection's settings")
    if others := [str(one) for one in files if not (after and one == target)]:
        settings = file_writer.to_yaml({"connections": {new.name: new.environment}})
        print(
            f"\nThe connection needs these settings in {', '.join(others)}:\n\n{settings}", end=""
        )


def _with_entry(content: bytes, new: NewConnection) -> bytes | None:
    """Return an environment file with the connection, or None if that would change more."""
    entry = file_writer.to_yaml({new.name: new.environment} if new.environment else {})
    with contextlib.suppress(InvalidConfig, UnicodeDecodeError):
        text = content.decode().removesuffix("\n") + "\n"
        before = plain_yaml.load(text)
        known = (before.get("connections") or {}) if isinstance(before, dict) else None
        if not isinstance(known, dict) or new.name in known or not entry:
            return None
        if found := _CONNECTIONS.search(text):
            text = text[: found.end()] + indent(entry, found[1]) + text[found.end() :]
        else:
            text = re.sub(r"(?m)^connections: *(?:\{ *\})? *\n", "", text)
            text += f"connections:\n{indent(entry, '  ')}"
        if plain_yaml.load(text) == before | {"connections": known | {new.name: new.environment}}:
            return text.encode()
    return None


def print_tasks(tasks: Sequence[str]) -> None:
    """Print a numbered list of what to do next."""
    if tasks:
        print("\nNext:")
    for number, task in enumerate(tasks, 1):
        for line in f"  {number}. {task}".split("\n"):
            _print(line)


def _print_next_steps(addition: Addition) -> None:
    name, file, connection = addition.path.stem, addition.file, addition.connection
    print_tasks(addition.tasks())
    if step := examples.profile_step(name, file, connection):
        print(f"\nUse it as a step:\n\n  - {file_writer.flow(step)}")
    addition.print_maturity()
    if file.records:
        option = "" if connection == name else f" --connection {connection}"
        print("\nOnce the credentials are stored, check the profile with reads from your account:")
        _print(f"  molecule connector check {name}{option}")


def _print(line: str) -> None:
    print(output.escape_control_characters(line))


def _read(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError as error:
        raise Failure(f"cannot read {path}", why=error.strerror or str(error)) from None


def write_file(path: Path, content: bytes) -> None:
    """Replace a file in one step, so that an interruption cannot lose its overrides."""
    temporary = path.with_name(f".{path.name}.new")
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        temporary.write_bytes(content)
        temporary.replace(path)
    except OSError as error:
        raise Failure(f"cannot write {path}", why=error.strerror or str(error)) from None
