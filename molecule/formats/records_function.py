"""The expression function `$records`, which parses a string as `split` does."""

from collections.abc import Mapping
from functools import partial
from typing import Any, Final

from molecule.expression.custom_function import (
    Function,
    function_error,
    reject_argument,
    string_argument,
)
from molecule.formats.schemas.json_schema import Schema
from molecule.model.errors import InvalidConfig
from molecule.model.settings.limits import Limits

_FORMATS: Final = ("csv", "fixed_width", "xml", "x12", "edifact", "hl7", "mt940", "json_lines")
_SCHEMA_NAME: Final = "the name of a schema, in quotes"
_EXPECTED: Final = f"one of {', '.join(_FORMATS)}"


def function(
    limits: Limits,
    files: Mapping[str, bytes] | None = None,
    used: dict[str, Schema] | None = None,
    *,
    refuses_formulas: bool = False,
) -> Function:
    """Return the function. Compiling a call adds the schema that it names in `files` to `used`."""
    used = {} if used is None else used
    call = partial(
        _records, limits.expression_function_bytes_max, used, refuses_formulas=refuses_formulas
    )
    return Function("records", 2, 4, call, check=partial(_check, files, used))


def _check(
    files: Mapping[str, bytes] | None, used: dict[str, Schema], literals: tuple[str | None, ...]
) -> str:
    for name in literals[3:]:
        from molecule.formats.schemas.schema_files import load_named

        if name is None:
            return f"the fourth argument must be {_SCHEMA_NAME}"
        try:
            used[name] = load_named(name, files)
        except InvalidConfig as error:
            return error.message
    return "" if literals[1] in {None, *_FORMATS} else f"the format must be {_EXPECTED}"


def _records(
    bytes_max: int,
    used: Mapping[str, Schema],
    value: Any,
    format_: Any,
    *rest: Any,
    refuses_formulas: bool,
) -> Any:
    # Most processes never call the function, and the readers take time to import.
    from molecule.formats.layouts import read_layout
    from molecule.formats.reading import read_all
    from molecule.formats.records import BadRecord, ReadOptions, UnreadableInput

    text = string_argument("records", 1, value, bytes_max=bytes_max)
    if format_ not in _FORMATS:
        reject_argument("records", 2, _EXPECTED, format_)
    layout, name = (*rest, None, None)[:2]
    schema = used.get(name) if isinstance(name, str) else None
    if name is not None and schema is None:
        reject_argument("records", 4, _SCHEMA_NAME, name)
    values = []
    try:
        options = ReadOptions(
            format_,
            record_bytes_max=bytes_max,
            layout=read_layout(format_, layout, schema, refuses_formulas=refuses_formulas),
            is_text=True,
            schema=schema,
        )
        for record in read_all([text.encode()], options) if text else ():
            if isinstance(record, BadRecord):
                raise function_error(f"$records: {record.location}: {record.reason}")
            values.append(record.value)
    except (InvalidConfig, UnreadableInput) as error:
        raise function_error(f"$records: {error}") from None
    return values
