"""Complete a `layout` with the settings that follow from a schema."""

from typing import Any, Final

from molecule.formats.schemas.json_schema import Schema
from molecule.formats.schemas.scalars import NUMERIC
from molecule.formats.typed.notations import format_settings, parsers
from molecule.model.errors import InvalidConfig
from molecule.model.types.shapes import Kind, Shape

FLAT_FORMATS: Final = frozenset({"csv", "fixed_width", "excel"})
_WITHOUT_FIELDS: Final = ("", "text", "bytes", "lines", "hl7")
_COLUMN_SETTINGS: Final = ("width", "align", "pad", "decimals")


def with_defaults(format_: str, layout: Any, schema: Schema) -> Any:
    """Return the completed settings. Raises `InvalidConfig` if the format cannot use the schema."""
    if format_ in _WITHOUT_FIELDS:
        raise InvalidConfig(
            "schema: needs a format with named fields, such as csv, json or xml; set `format` or "
            "remove `schema`"
        )
    if format_ == "json" and layout is None:
        path = format_settings(schema.shape).get("record")
        return {"record": path} if path else None
    if format_ not in FLAT_FORMATS or not isinstance(layout, dict | None):
        return layout
    record, settings = schema.shape.items or schema.shape, layout or {}
    _check_flat(record, format_)
    parsers(record, None)
    # The shape is unknown if a process is checked without its repository.
    fields = record.fields or {"value": Shape(annotations={"format": {"width": 1}})}
    if format_ == "fixed_width" and not settings.keys() & {"columns", "records"}:
        return {"columns": [_column(*field) for field in fields.items()], **settings}
    return {"columns": list(fields), **settings} if settings.get("header") is False else layout


def _check_flat(record: Shape, format_: str) -> None:
    for name, field in record.fields.items():
        if field.required and field.kind in (Kind.OBJECT, Kind.LIST):
            raise InvalidConfig(
                f"schema: format {format_} cannot hold the nested field {name}; use a schema "
                "whose fields are single values"
            )


def _column(name: str, field: Shape) -> dict[str, Any]:
    own = format_settings(field)
    if "width" not in own:
        raise InvalidConfig(
            f"schema: format fixed_width needs the width of {name}; give the field "
            "`format: {width: 10}`, or set layout.columns"
        )
    kind = "number" if field.family in NUMERIC else "text"
    return {"name": name, "kind": kind} | {key: own[key] for key in _COLUMN_SETTINGS if key in own}
