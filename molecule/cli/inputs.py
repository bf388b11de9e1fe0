"""Read a command's input documents from `--input`, a file or standard input."""

import codecs
import sys
from pathlib import Path
from typing import Any

import orjson

from molecule.cli.failures import ExitCode, Failure
from molecule.model import json_numbers


def documents(text: str | None, file: Path | None) -> list[Any]:
    """Return the input documents in order, or an empty list if there is no input."""
    _check_one_way(text, file)
    if text is not None:
        return [_typed(text)]
    if file is None:
        return []
    given = content(file)
    are_lines = file.suffix in {".jsonl", ".ndjson"} or _are_lines(given)
    return _from_bytes(given, _source(file), are_lines=are_lines)


def value(text: str | None, file: Path | None) -> Any:
    """Return the input as a single JSON value, which may be a list, or None without input."""
    _check_one_way(text, file)
    if text is not None:
        return _typed(text)
    return None if file is None else _parsed(content(file), _source(file))


def _are_lines(content: bytes) -> bool:
    """Detect JSON Lines by content, because standard input has no file extension."""
    first, _, others = content.strip().partition(b"\n")
    if not others:
        return False
    try:
        orjson.loads(first)
    except orjson.JSONDecodeError:
        return False
    return True


def _typed(text: str) -> Any:
    if not text.strip():
        raise Failure(
            "--input is empty",
            why="a shell variable may be unset",
            then="pass a JSON value, or omit --input",
            code=ExitCode.WRONG_USAGE,
        )
    if text.startswith("@"):
        raise Failure(
            "--input expects JSON, not a file name",
            why=f"{text} looks like a file reference",
            then=f"read the file with: --file {text[1:]}",
            code=ExitCode.WRONG_USAGE,
        )
    return _parsed(text.encode(), "--input")


def _check_one_way(text: str | None, file: Path | None) -> None:
    if text is not None and file is not None:
        raise Failure(
            "--input and --file cannot be used together",
            then="pass only one of them",
            code=ExitCode.WRONG_USAGE,
        )


def _source(file: Path) -> str:
    return "standard input" if str(file) == "-" else str(file)


def content(file: Path) -> bytes:
    """Read a file, or standard input for `-`, and strip any UTF-8 byte order mark."""
    if str(file) == "-":
        return sys.stdin.buffer.read().removeprefix(codecs.BOM_UTF8)
    try:
        return file.read_bytes().removeprefix(codecs.BOM_UTF8)
    except OSError as error:
        raise Failure(
            f"cannot read {file}", why=error.strerror or str(error), code=ExitCode.WRONG_USAGE
        ) from None


def _from_bytes(content: bytes, source: str, *, are_lines: bool) -> list[Any]:
    if are_lines:
        return [
            _parsed(line, source, first_line=number)
            for number, line in enumerate(content.splitlines(), start=1)
            if line.strip()
        ]
    value = _parsed(content, source)
    return value if isinstance(value, list) else [value]


def _parsed(content: bytes, source: str, *, first_line: int = 1) -> Any:
    try:
        return json_numbers.loads(content, json_numbers.refuse)
    except json_numbers.LosesDigits as error:
        raise Failure(
            f"a number in {source} would lose precision",
            why=str(error),
            then="put the number in double quotes to send it as a string",
            code=ExitCode.WRONG_USAGE,
        ) from None
    except orjson.JSONDecodeError as error:
        line = first_line + error.lineno - 1
        raise Failure(
            f"{source} is not valid JSON",
            why=f"line {line}, column {error.colno}: {error.msg}",
            then="fix the syntax; strings need double quotes",
            code=ExitCode.WRONG_USAGE,
        ) from None
