"""Read a command's input documents from `--input`, a file or standard input."""

import codecs
import sys
from pathlib import Path
from typing import Any

import orjson

from molecule.cli.client.failures import ExitCode, Failure
from molecule.model.codec import lossless_json


def read_documents(text: str | None, file: Path | None) -> list[Any]:
    """Return the input documents in order, or one empty document if there is no input."""
    _check_single_source(text, file)
    if text is not None:
        return [_parse_inline(text)]
    if file is None:
        return [{}]
    raw = read_content(file)
    are_lines = file.suffix in {".jsonl", ".ndjson"} or _is_json_lines(raw)
    return _from_bytes(raw, _source_name(file), are_lines=are_lines)


def read_value(text: str | None, file: Path | None) -> Any:
    """Return the input as a single JSON value, which may be a list, or None without input."""
    _check_single_source(text, file)
    if text is not None:
        return _parse_inline(text)
    return None if file is None else _parse(read_content(file), _source_name(file))


def _is_json_lines(content: bytes) -> bool:
    """Detect JSON Lines by content, because standard input has no file extension."""
    first, _, others = content.strip().partition(b"\n")
    if not others:
        return False
    try:
        orjson.loads(first)
    except orjson.JSONDecodeError:
        return False
    return True


def _parse_inline(text: str) -> Any:
    if not text.strip():
        raise Failure(
            "--input is empty",
            why="a shell variable may be unset",
            hint="pass a JSON value, or omit --input",
            code=ExitCode.WRONG_USAGE,
        )
    if text.startswith("@"):
        raise Failure(
            "--input expects JSON, not a file name",
            why=f"{text} looks like a file reference",
            hint=f"read the file with: --file {text[1:]}",
            code=ExitCode.WRONG_USAGE,
        )
    return _parse(text.encode(), "--input")


def _check_single_source(text: str | None, file: Path | None) -> None:
    if text is not None and file is not None:
        raise Failure(
            "--input and --file cannot be used together",
            hint="pass only one of them",
            code=ExitCode.WRONG_USAGE,
        )


def _source_name(file: Path) -> str:
    return "standard input" if str(file) == "-" else str(file)


def read_content(file: Path) -> bytes:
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
            _parse(line, source, first_line=number)
            for number, line in enumerate(content.splitlines(), start=1)
            if line.strip()
        ]
    value = _parse(content, source)
    return value if isinstance(value, list) else [value]


def _parse(content: bytes, source: str, *, first_line: int = 1) -> Any:
    try:
        return lossless_json.loads(content)
    except orjson.JSONDecodeError as error:
        line = first_line + error.lineno - 1
        raise Failure(
            f"{source} is not valid JSON",
            why=f"line {line}, column {error.colno}: {error.msg}",
            hint="fix the syntax; strings need double quotes",
            code=ExitCode.WRONG_USAGE,
        ) from None
