"""Infer a schema from sample files. Samples cannot show that a field is required."""

import contextlib
import re
from collections.abc import Sequence
from itertools import islice
from typing import Any, Final

from molecule.design.schemas.inputs import ImportRequest, Translation
from molecule.design.schemas.xml_samples import shape_of_xml
from molecule.formats.preview import Preview, Settings, Source, read_values
from molecule.formats.records import UnreadableInput
from molecule.formats.schemas import field_lists, shape_limits
from molecule.formats.schemas.mismatch import show
from molecule.formats.schemas.sources import FOLDER
from molecule.model.errors import InvalidConfig
from molecule.model.types import shapes
from molecule.model.types.field_types import Family, have_form
from molecule.model.types.inference import InferenceTable, Values, classify, infer
from molecule.model.types.shapes import Shape

_RECORDS_MAX: Final = 5_000
_MAJORITY: Final = 2 / 3
_WORD: Final = re.compile(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])")
_IDENTIFIER: Final = re.compile(
    r"id|no|nr|num|number|key|ref|reference|sku|ean|upc|gtin|isbn|zip|account|.*code|.*phone|fax"
)
"""The last word of a column whose digits are text, because later ones may start with a zero."""
_MEASURES: Final = frozenset(
    {"price", "amount", "total", "cost", "rate", "tax", "discount", "balance", "weight", "value"}
)
_LOCAL_NOTATION: Final = re.compile(r"-?[\d. ]+,[\d,.]+|\d{1,4}[./]\d\d?[./]\d{1,4}")
_THOUSANDS: Final = re.compile(r"-?[1-9]\d{0,2}(\.\d{3})+")
_TEMPORAL: Final = (Family.DATE, Family.TIMESTAMP, Family.TIMESTAMP_WITH_ZONE, Family.TIME)
_INFERRED: Final[InferenceTable[Family]] = (
    (Family.BOOLEAN, Values.BOOLEAN),
    (Family.DECIMAL, Values.NUMBER),
    (Family.TEXT, Values.ANY),
)
_NUMBERS: Final = {Family.INTEGER, Family.DECIMAL}


def translate(request: ImportRequest) -> Translation:
    """Return the fields that occur in the first records of the files."""
    records, notes, is_table = [], [], False
    for path in request.paths:
        name = path.removeprefix(FOLDER)
        preview = _read(name, request.files[path])
        if preview.format == "xml":
            return _translate_xml(request)
        is_table |= preview.format in ("csv", "excel")
        records += preview.records or [dict.fromkeys(preview.columns)] * bool(preview.columns)
        notes += [f"{name}: skipped {one['position']}: {one['reason']}" for one in preview.rejected]
    if not any(record and isinstance(record, dict | list) for record in records):
        raise InvalidConfig("; ".join(["the samples contain no record with fields", *notes[:1]]))
    shape = _Inference(notes, is_table=is_table).shape(records, ())
    return Translation(field_lists.to_data(shape), notes=notes)


def _read(name: str, content: bytes) -> Preview:
    source, preview = Source(name, lambda: iter([content])), Preview()
    settings = Settings(rejected_max=20, is_sample=True)
    try:
        with contextlib.closing(read_values(source, settings, preview)) as values:
            preview.records = list(islice(values, _RECORDS_MAX))
    except UnreadableInput as error:
        raise InvalidConfig(f"{name}: {error}") from None
    if any("\0" in column for column in preview.columns):
        raise InvalidConfig(f"{name} is a binary file; use a JSON, XML, CSV or Excel sample")
    return preview


def _translate_xml(request: ImportRequest) -> Translation:
    contents = [request.files[path] for path in request.paths]
    notes: list[str] = []
    infer_shape = _Inference(notes, is_table=True).shape
    shape = shape_of_xml(contents, request.select, request.lists, infer_shape)
    single = {
        name
        for parent, _ in shapes.object_types(shape)
        for name, one in parent.fields.items()
        if one.fields or (one.items is None and len(parent.fields) == 1)
    }
    return Translation(field_lists.to_data(shape), notes=notes, single=sorted(single))


def _local_notation(values: Sequence[Any]) -> str:
    """Return an example, if a column's dates or numbers can be read in more than one way."""
    texts = [value for value in values if type(value) is str]
    local = [text for text in texts if _LOCAL_NOTATION.fullmatch(text)]
    if len(local) > len(values) / 2:
        return local[0]
    dotted = [text for text in texts if "." in text]
    return dotted[0] if dotted and all(map(_THOUSANDS.fullmatch, dotted)) else ""


class _Inference:
    """Only the cells of a table may be numbers or booleans in the form of text."""

    def __init__(self, notes: list[str], *, is_table: bool) -> None:
        self._notes, self._is_table = notes, is_table

    def shape(self, values: Sequence[Any], path: tuple[str, ...]) -> Shape:
        if len(path) > shape_limits.DEPTH_MAX:
            raise InvalidConfig(shape_limits.TOO_DEEP)
        present = [value for value in values if value is not None and value != ""]
        if not present:
            return shapes.scalar(Family.TEXT) if self._is_table or "" in values else shapes.UNKNOWN
        if any(isinstance(value, list) for value in present):
            items = [item for one in present for item in (one if isinstance(one, list) else [one])]
            return shapes.list_of(self.shape(items, path))
        objects = [value for value in present if isinstance(value, dict)]
        if not objects:
            return shapes.scalar(self._family(present, path[-1] if path else ""))
        if len(objects) < len(present):
            return shapes.UNKNOWN
        columns: dict[str, list[Any]] = {}
        for one in objects:
            for name, value in one.items():
                columns.setdefault(name, []).append(value)
        if len(columns) > shape_limits.FIELDS_MAX:
            raise InvalidConfig(shape_limits.TOO_LARGE)
        fields = {name: self.shape(cells, (*path, name)) for name, cells in columns.items()}
        return shapes.object_of(fields, is_open=not fields)

    def _family(self, values: Sequence[Any], name: str) -> Family:
        words = [word.lower() for word in _WORD.findall(name)] or [""]
        is_padded = any(isinstance(one, str) and re.fullmatch(r"[0+]\d+", one) for one in values)
        if self._is_table and (is_padded or _IDENTIFIER.fullmatch(words[-1])):
            return Family.TEXT
        if self._is_table and (local := _local_notation(values)):
            self._notes.append(
                f"{name} stays text, because {show(local)} may be a number or a date in a local "
                "format; to convert it, set the field's type and format"
            )
            return Family.TEXT
        families = [self._family_of(value) for value in values]
        if Family.DECIMAL in families or _MEASURES.intersection(words):
            families = [Family.DECIMAL if one in _NUMBERS else one for one in families]
        if Family.TIMESTAMP in families and self._is_table:
            families = [Family.TIMESTAMP if one is Family.DATE else one for one in families]
        usual = max(dict.fromkeys(families), key=families.count)
        others = [value for value, one in zip(values, families, strict=True) if one is not usual]
        if not others:
            return usual
        if not self._is_table:
            return Family.TEXT if all(type(one) is str for one in values) else Family.UNKNOWN
        if usual is Family.TEXT or families.count(usual) < _MAJORITY * len(values):
            return Family.TEXT
        self._notes.append(
            f"{name} has the type {field_lists.type_name(shapes.scalar(usual))}, which rejects "
            f"{len(others)} of the {len(values)} sample values, such as {show(others[0])}"
        )
        return usual

    def _family_of(self, value: Any) -> Family:
        """Infer the type of one value, and narrow it by the way in which it is written."""
        text = str(value)
        family = Family.TEXT if type(value) is str else infer(classify([value]), _INFERRED)
        if family is Family.BOOLEAN or (self._is_table and text.lower() in ("true", "false")):
            return Family.BOOLEAN
        if family is Family.DECIMAL or (self._is_table and have_form(Family.DECIMAL, [text])):
            return Family.INTEGER if re.fullmatch(r"-?\d{1,18}", text) else Family.DECIMAL
        return next((one for one in _TEMPORAL if have_form(one, [text])), Family.TEXT)
