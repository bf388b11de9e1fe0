"""Print data to stdout as a table, JSON or YAML, and status messages to stderr.

Tables are for humans and may change between releases. Scripts should use JSON, which is the
unmodified REST response.
"""

import json
import re
import sys
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Annotated, Any, Final, Literal, NamedTuple

from cyclopts import Parameter

from molecule.cli.client import units
from molecule.cli.client.site_notices import with_site_column, with_uncovered_sites
from molecule.model.instants import MS_MAX

OutputFormat = Literal["table", "json", "yaml"]
OutputOption = Annotated[
    OutputFormat,
    Parameter(name=["--output", "-o"], help="Output format: table (default), json or yaml."),
]
"""The `--output` option of a command that needs no cluster."""

_LAID_OUT_ROWS_MAX: Final = 200
"""Rich needs half a millisecond for each row, so longer tables are padded directly if they fit."""
_PIPE_WIDTH: Final = 200
_GAP: Final = "   "
SHORT_VERSION_LENGTH: Final = 12
_VERSION_FIELDS: Final = frozenset({"version", "replaced"})
_TIMESTAMP_SUFFIXES: Final = (
    *("_at_ms", "_since_ms", "_from_ms", "_to_ms", "_until_ms", "_before_ms", "_sent_after_ms"),
    *("_now_ms", "_time_ms", "_may_lack_after_ms"),
)
"""Suffixes of fields that hold timestamps. Any other field in milliseconds is a duration."""


def show(value: Any, *, form: OutputFormat, columns: Sequence[str] = ()) -> None:
    """Print a response: a page of `items` as a table, or one object as name-value lines."""
    if form == "json":
        _print_json(value)
    elif form == "yaml":
        _print_yaml(value)
    elif isinstance(value, Mapping) and isinstance(value.get("items"), list):
        if "sites_not_answered" in value:
            print_table(*with_site_column(value["items"], columns))
        else:
            print_table(value["items"], columns)
        if value.get("next"):
            print_status(f"more results are available; add --cursor {value['next']}")
        if value.get("withheld"):
            print_status(f"the site withholds: {format_value('', value['withheld'])}")
    else:
        print_fields(value)


def show_stream_item(value: Any, *, form: OutputFormat) -> None:
    """Print one item of a stream, as a JSON line or a YAML list item."""
    if form == "yaml":
        _print_yaml([value])
    else:
        print(portable_json_line(value), flush=True)


def print_table(rows: Sequence[Mapping[str, Any]], columns: Sequence[str]) -> None:
    """Print rows as a table. If it is too wide, its empty columns are left out."""
    if not rows:
        print_status("none")
        return
    records = list(map(_with_version_numbers, rows))
    table = [[_heading(x), *(format_value(x, one.get(x)) for one in records)] for x in columns]
    if sum(max(map(len, column)) + len(_GAP) for column in table) > console().width:
        table = [column for column in table if set(column[1:]) != {"-"}] or table
    headings, *cells = zip(*table, strict=True)
    if len(rows) > _LAID_OUT_ROWS_MAX and _print_padded([headings, *cells]):
        return
    from rich.box import SIMPLE_HEAD
    from rich.table import Table

    rich_table = Table(box=SIMPLE_HEAD, pad_edge=False, show_edge=False)
    for heading in headings:
        rich_table.add_column(heading, overflow="fold")
    for row in cells:
        rich_table.add_row(*row)
    console().print(rich_table)


def _print_padded(rows: Sequence[Sequence[str]]) -> bool:
    """Print a heading and its rows. Return False instead if a cell needs wrapping or measuring."""
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    lines = [_GAP.join(map(str.ljust, row, widths)) for row in rows]
    target, text = console(), "".join(lines)
    if len(lines[0]) > target.width or target.options.ascii_only:
        return False
    if not (text.isascii() and text.isprintable()):
        return False
    print("\n".join([lines[0], "─" * len(lines[0]), *lines[1:]]))
    return True


def print_fields(record: Mapping[str, Any]) -> None:
    """Print an object with one field per line, and nested lists indented under their names."""
    record = _with_version_numbers(with_uncovered_sites(record))
    width = max((len(units.label(name)) for name in record), default=0)
    for name, value in record.items():
        if name == "documents" and isinstance(value, list):
            print("documents:")
            for document in value:
                print(f"  {escape_control_characters(json_line(document.get('value')))}")
        elif isinstance(value, list) and value and isinstance(value[0], Mapping):
            print(f"{name}:")
            for item in value:
                print(f"  - {_format_list_item(item)}")
        else:
            print(f"{units.label(name):<{width}}  {format_value(name, value)}")


def _format_list_item(item: Mapping[str, Any]) -> str:
    fields = [format_field(key, inner) for key, inner in _with_version_numbers(item).items()]
    line = ", ".join(fields)
    if len(line) <= _PIPE_WIDTH:
        return line
    # In a long item, omit the empty fields so that the others stand out.
    return "\n    ".join(field for field in fields if not field.endswith("=-"))


class _NumberedVersion(NamedTuple):
    version: str
    number: int


def _with_version_numbers(record: Mapping[str, Any]) -> Mapping[str, Any]:
    """Merge the number of each process version into the field that has its hash."""
    merged = dict(record)
    for name in _VERSION_FIELDS & record.keys():
        if number := merged.pop(f"{name}_number", 0):
            merged[name] = _NumberedVersion(record[name], number)
    return merged


def format_version(version: str, number: int | None) -> str:
    """Format a process version as its number, if it has one, and the start of its hash."""
    prefix = version[:SHORT_VERSION_LENGTH]
    return f"v{number} ({prefix})" if number else prefix


def format_field(name: str, value: Any) -> str:
    """Format a field as `name=value`."""
    return f"{escape_control_characters(units.label(name))}={format_value(name, value)}"


def format_value(name: str, value: Any) -> str:
    """Format a value for display, inferring its unit from the field name."""
    if value in (None, "", {}, []):
        return "-"
    if isinstance(value, bool):
        return "yes" if value else "no"
    if f"_{name}".endswith(_TIMESTAMP_SUFFIXES) and isinstance(value, int):
        return format_timestamp(value)
    if isinstance(value, int | float):
        return units.format_quantity(name, value) or str(value)
    if isinstance(value, _NumberedVersion):
        return format_version(*value)
    if name in _VERSION_FIELDS and isinstance(value, str):
        return value[:SHORT_VERSION_LENGTH]
    if name == "value" and isinstance(value, Mapping | list):
        return escape_control_characters(
            json_line(value)
        )  # User data: its field names do not imply units.
    if isinstance(value, Mapping):
        return " ".join(format_field(key, inner) for key, inner in value.items())
    if isinstance(value, list):
        return " ".join(format_value("", inner) for inner in value)
    return escape_control_characters(str(value))


def escape_control_characters(text: str) -> str:
    """Escape control characters so that untrusted text cannot control the terminal."""
    if text.isprintable():
        return text
    return "".join(
        character
        if character.isprintable() or character in "\n\t"
        else character.encode("unicode_escape").decode()
        for character in text
    )


def _heading(column: str) -> str:
    named = units.label(column)
    return named.removesuffix("_at").replace("_", " ")


def format_timestamp(at_ms: int) -> str:
    """Format a timestamp in UTC with milliseconds.

    Zero is shown as `-`, and a value that is out of range as a plain number.
    """
    if not at_ms:
        return "-"
    if not 0 < at_ms <= MS_MAX:
        return str(at_ms)
    moment = datetime.fromtimestamp(at_ms / 1000, UTC)
    return f"{moment:%Y-%m-%d %H:%M:%S}.{at_ms % 1000:03d}Z"


def pluralize(number: int, noun: str) -> str:
    """Format a count with its regular noun, such as `1 fault`, `2 processes` or `3 retries`."""
    if number == 1:
        return f"1 {noun}"
    if re.search(r"[^aeiou]y$", noun):
        return f"{number} {noun[:-1]}ies"
    return f"{number} {noun}{'es' if noun.endswith(('s', 'x', 'ch', 'sh')) else 's'}"


def print_status(text: str) -> None:
    """Print a status message to stderr, so that it stays out of piped output."""
    print(escape_control_characters(text), file=sys.stderr)


def json_line(value: Any) -> str:
    """Serialize a value as single-line JSON."""
    from molecule.model.codec import lossless_json

    return lossless_json.dumps(value).decode()


def portable_json_line(value: Any) -> str:
    """Serialize a value as single-line JSON, escaping what the standard output cannot encode."""
    return _printable_json(json_line(value))


def console(*, pipe_width: int = _PIPE_WIDTH) -> Any:
    """Return a Rich console with markup disabled, so that user text is printed literally."""
    from rich.console import Console

    class _Console(Console):
        def on_broken_pipe(self) -> None:
            """Raise like `print` does. By default, Rich would exit with a failure status."""
            raise BrokenPipeError

    width = None if sys.stdout.isatty() else pipe_width
    return _Console(width=width, highlight=False, soft_wrap=False, markup=False, emoji=False)


def _print_json(value: Any) -> None:
    import orjson

    from molecule.model.codec import lossless_json

    print(_printable_json(lossless_json.dumps(value, option=orjson.OPT_INDENT_2).decode()))


def _printable_json(text: str) -> str:
    """Escape the non-ASCII characters of JSON text if standard output cannot encode them."""
    if _stdout_is_unicode():
        return text
    return "".join(one if one.isascii() else json.dumps(one)[1:-1] for one in text)


def _print_yaml(value: Any) -> None:
    import yaml

    from molecule.model.types.exact_number import ExactNumber, SpelledFloat

    def represent_number(dumper: yaml.SafeDumper, number: ExactNumber | SpelledFloat) -> yaml.Node:
        kind = "int" if str(number).lstrip("-").isdigit() else "float"
        return dumper.represent_scalar(f"tag:yaml.org,2002:{kind}", str(number))

    yaml.SafeDumper.add_representer(ExactNumber, represent_number)
    yaml.SafeDumper.add_representer(SpelledFloat, represent_number)
    is_wide = _stdout_is_unicode()
    print(yaml.safe_dump(value, sort_keys=False, allow_unicode=is_wide), end="")


def _stdout_is_unicode() -> bool:
    """Return whether stdout uses a Unicode encoding. If not, non-ASCII text is escaped."""
    return (getattr(sys.stdout, "encoding", None) or "utf-8").lower().startswith("utf")
