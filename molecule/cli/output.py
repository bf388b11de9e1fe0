"""Print data to stdout as a table, JSON or YAML, and status messages to stderr.

Tables are for humans and may change between releases. Scripts should use JSON, which is the
unmodified REST response.
"""

import json
import sys
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Any, Final, Literal

from molecule.cli import quantity
from molecule.model.instants import MS_MAX

Form = Literal["table", "json", "yaml"]

_PIPE_WIDTH: Final = 200
VERSION_SHOWN: Final = 12
_VERSIONS: Final = frozenset({"version", "replaced"})
_INSTANTS: Final = (
    *("_at_ms", "_since_ms", "_from_ms", "_to_ms", "_until_ms", "_before_ms", "_sent_after_ms"),
    *("_now_ms", "_time_ms"),
)
"""Suffixes of fields that hold timestamps. Any other field in milliseconds is a duration."""


def show(value: Any, *, form: Form, columns: Sequence[str] = ()) -> None:
    """Print a response: a page of `items` as a table, or one object as name-value lines."""
    if form == "json":
        _print_json(value)
    elif form == "yaml":
        _print_yaml(value)
    elif isinstance(value, Mapping) and isinstance(value.get("items"), list):
        table(value["items"], columns)
        if value.get("next"):
            talk(f"more results are available; add --cursor {value['next']}")
    else:
        facts(value)


def show_one_of_many(value: Any, *, form: Form) -> None:
    """Print one item of a stream, as a JSON line or a YAML list item."""
    if form == "yaml":
        _print_yaml([value])
    else:
        print(json_line(value) if _takes_all_letters() else json.dumps(value), flush=True)


def table(rows: Sequence[Mapping[str, Any]], columns: Sequence[str]) -> None:
    """Print rows as a table. If there are no rows, print only "none" to stderr."""
    if not rows:
        talk("none")
        return
    from rich.box import SIMPLE_HEAD
    from rich.table import Table

    shown = Table(box=SIMPLE_HEAD, pad_edge=False, show_edge=False)
    for column in columns:
        shown.add_column(_heading(column), overflow="fold")
    for row in rows:
        shown.add_row(*(cell(column, row.get(column)) for column in columns))
    console().print(shown)


def facts(thing: Mapping[str, Any]) -> None:
    """Print an object with one field per line, and nested lists indented under their names."""
    width = max((len(quantity.label(name)) for name in thing), default=0)
    for name, value in thing.items():
        if name == "documents" and isinstance(value, list):
            print("documents:")
            for document in value:
                print(f"  {visible(json_line(document.get('value')))}")
        elif isinstance(value, list) and value and isinstance(value[0], Mapping):
            print(f"{name}:")
            for item in value:
                print(f"  - {_in_one_or_many_lines(item)}")
        else:
            print(f"{quantity.label(name):<{width}}  {cell(name, value)}")


def _in_one_or_many_lines(item: Mapping[str, Any]) -> str:
    told = [fact(key, inner) for key, inner in item.items()]
    line = ", ".join(told)
    if len(line) <= _PIPE_WIDTH:
        return line
    # In a long item, omit the empty fields so that the others stand out.
    return "\n    ".join(one for one in told if not one.endswith("=-"))


def fact(name: str, value: Any) -> str:
    """Format a field as `name=value`."""
    return f"{visible(quantity.label(name))}={cell(name, value)}"


def cell(name: str, value: Any) -> str:
    """Format a value for display, inferring its unit from the field name."""
    if value in (None, "", {}, []):
        return "-"
    if isinstance(value, bool):
        return "yes" if value else "no"
    if f"_{name}".endswith(_INSTANTS) and isinstance(value, int):
        return instant(value)
    if isinstance(value, int | float):
        return quantity.told(name, value) or str(value)
    if name in _VERSIONS and isinstance(value, str):
        return value[:VERSION_SHOWN]
    if name == "value" and isinstance(value, Mapping | list):
        return visible(json_line(value))  # User data: its field names do not imply units.
    if isinstance(value, Mapping):
        return " ".join(fact(key, inner) for key, inner in value.items())
    if isinstance(value, list):
        return " ".join(cell("", inner) for inner in value)
    return visible(str(value))


def visible(text: str) -> str:
    """Escape control characters so that untrusted text cannot control the terminal."""
    if text.isprintable():
        return text
    return "".join(
        letter
        if letter.isprintable() or letter in "\n\t"
        else letter.encode("unicode_escape").decode()
        for letter in text
    )


def _heading(column: str) -> str:
    named = quantity.label(column)
    return named.removesuffix("_at").replace("_", " ")


def instant(at_ms: int) -> str:
    """Format a timestamp in UTC with milliseconds, 0 as `-`, and out-of-range values raw."""
    if not at_ms:
        return "-"
    if not 0 < at_ms <= MS_MAX:
        return str(at_ms)
    moment = datetime.fromtimestamp(at_ms / 1000, UTC)
    return f"{moment:%Y-%m-%d %H:%M:%S}.{at_ms % 1000:03d}Z"


def count(number: int, thing: str) -> str:
    """Format a count with its noun, such as `1 fault` or `2 faults`."""
    return f"{number} {thing}" if number == 1 else f"{number} {thing}s"


def talk(text: str) -> None:
    """Print a status message to stderr, so that it stays out of piped output."""
    print(visible(text), file=sys.stderr)


def json_line(value: Any) -> str:
    """Serialize a value as single-line JSON."""
    import orjson

    return orjson.dumps(value).decode()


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

    text = orjson.dumps(value, option=orjson.OPT_INDENT_2)
    print(text.decode() if _takes_all_letters() else json.dumps(orjson.loads(text), indent=2))


def _print_yaml(value: Any) -> None:
    import yaml

    is_wide = _takes_all_letters()
    print(yaml.safe_dump(value, sort_keys=False, allow_unicode=is_wide), end="")


def _takes_all_letters() -> bool:
    """Return whether stdout uses a Unicode encoding. If not, non-ASCII text is escaped."""
    return (getattr(sys.stdout, "encoding", None) or "utf-8").lower().startswith("utf")
