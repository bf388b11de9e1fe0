"""Write documents as X12 or EDIFACT, in the structure that the reader produces.

Consecutive documents with equal headers share an interchange and a group. Trailers are generated,
with their counts and control numbers. A message without a control number is numbered by its
position in the group, so equal documents produce equal bytes.
"""

from collections.abc import Iterable, Iterator, Mapping
from itertools import groupby
from typing import Any, Final

from molecule.expression.expression import data_error
from molecule.formats.edi.layout import EdiLayout
from molecule.formats.edi.messages.files import to_messages
from molecule.formats.edi.segments import (
    UnwritableSegment,
    format_segment,
    simple_element,
)
from molecule.formats.edi.standards import X12, EnvelopeLevel, format_interchange_header

_MESSAGE_KEYS: Final = frozenset({"interchange", "group", "message", "segments"})
_CONTROL_WIDTH: Final = 4
"""The number of digits in generated message control numbers."""
_ISA_CONTROL_WIDTH: Final = 9


def format_edi(rows: list[Any], layout: EdiLayout) -> str:
    """Format the messages as one or more interchanges. Raises `StepError` (data)."""
    if layout.schema is not None:
        rows = to_messages(rows, layout.schema, layout)
    try:
        return "".join(segment + layout.line_end for segment in _Writer(layout).segments(rows))
    except UnwritableSegment as error:
        raise data_error(str(error), field="format") from None


def format_ta1(header: Mapping[str, Any], ta1: Mapping[str, Any], layout: EdiLayout) -> str:
    """Format an X12 interchange that holds a TA1 and no group. Raises `StepError` (data)."""
    try:
        segments, delimiters = format_interchange_header(header, X12, layout.delimiters)
        trailer = {"tag": "IEA", "e1": 0, "e2": str(header["e13"]).zfill(_ISA_CONTROL_WIDTH)}
        segments.append(format_segment(ta1, delimiters, "TA1"))
        segments.append(format_segment(trailer, delimiters, "IEA"))
    except UnwritableSegment as error:
        raise data_error(str(error), field="format") from None
    return "".join(segment + layout.line_end for segment in segments)


class _Writer:
    def __init__(self, layout: EdiLayout) -> None:
        self._layout = layout
        self._standard = layout.standard
        self._delimiters = layout.delimiters

    def segments(self, rows: list[Any]) -> Iterator[str]:
        """Yield every segment, including its terminator."""
        messages = [self._validate_message(row, at) for at, row in enumerate(rows)]
        used: set[str] = set()
        for header, inner in groupby(messages, key=lambda each: each["interchange"]):
            begin, self._delimiters = format_interchange_header(
                header, self._standard, self._layout.delimiters
            )
            level = self._standard.interchange
            control = _require_unique(self._control_number(header, level), used, level)
            yield from begin
            count = yield from self._groups(inner)
            yield self._trailer(level, count, control)

    def _groups(self, messages: Iterable[dict[str, Any]]) -> Any:
        """Yield the segments of all groups and ungrouped messages, and return their count."""
        level, count = self._standard.group, 0
        used: set[str] = set()
        controls: set[str] = set()
        for header, inner in groupby(messages, key=lambda each: each.get("group")):
            if header is None:
                count += yield from self._messages(inner, controls)
                continue
            control = _require_unique(self._control_number(header, level), used, level)
            yield format_segment(header, self._delimiters, level.name)
            yield self._trailer(level, (yield from self._messages(inner, set())), control)
            count += 1
        return count

    def _messages(self, messages: Iterable[dict[str, Any]], used: set[str]) -> Any:
        level, written = self._standard.message, 0
        for message in messages:
            written += 1
            header = message["message"]
            name = f"e{level.control}"
            if not simple_element(header.get(name), f"{level.name}.{name}"):
                header = header | {name: str(len(used) + 1).zfill(_CONTROL_WIDTH)}
            control = _require_unique(self._control_number(header, level), used, level)
            yield format_segment(header, self._delimiters, level.name)
            count = 2
            for text in self._flatten(message["segments"], "segments"):
                yield text
                count += 1
            yield self._trailer(level, count, control)
        return written

    def _flatten(self, segments: Any, path: str) -> Iterator[str]:
        """Yield the segments and their nested segments, depth first."""
        if not isinstance(segments, list):
            raise UnwritableSegment(path, "must be a list of segments")
        for at, segment in enumerate(segments):
            here = f"{path}[{at}]"
            own, inner = segment, None
            if isinstance(segment, Mapping):
                own = {name: value for name, value in segment.items() if name != "segments"}
                inner = segment.get("segments")
            text = format_segment(own, self._delimiters, here)
            if own["tag"] in self._standard.envelope_tags:
                raise UnwritableSegment(
                    f"{here}.tag",
                    f"{own['tag']} belongs to an envelope, which is generated; remove the segment",
                )
            yield text
            if inner is not None:
                yield from self._flatten(inner, f"{here}.segments")

    def _validate_message(self, row: Any, at: int) -> dict[str, Any]:
        """Validate a message document and fill in the optional tags of its headers."""
        if not isinstance(row, Mapping):
            raise UnwritableSegment(
                f"document {at + 1}",
                "must be a map with the keys interchange, message and segments",
            )
        unknown = row.keys() - _MESSAGE_KEYS
        if unknown:
            raise UnwritableSegment(
                min(unknown), f"unknown key; valid keys are {', '.join(sorted(_MESSAGE_KEYS))}"
            )
        message = {"segments": row.get("segments")}
        standard = self._standard
        for level in (standard.interchange, standard.group, standard.message):
            header = row.get(level.name)
            if header is None and level is standard.group and not standard.has_groups:
                continue
            if not isinstance(header, Mapping):
                raise UnwritableSegment(
                    level.name, f"must be a map of the elements of the {level.begin} segment"
                )
            if header.get("tag", level.begin) != level.begin:
                raise UnwritableSegment(f"{level.name}.tag", f"must be {level.begin}")
            message[level.name] = {"tag": level.begin} | dict(header)
        return message

    def _control_number(self, header: Mapping[str, Any], level: EnvelopeLevel) -> str:
        path = f"{level.name}.e{level.control}"
        text = simple_element(header.get(f"e{level.control}"), path)
        if not text:
            raise UnwritableSegment(path, "the control number is required")
        return text.zfill(_ISA_CONTROL_WIDTH) if level is X12.interchange else text

    def _trailer(self, level: EnvelopeLevel, count: int, control: str) -> str:
        return format_segment(
            {"tag": level.end, "e1": count, "e2": control}, self._delimiters, level.name
        )


def _require_unique(control: str, used: set[str], level: EnvelopeLevel) -> str:
    if control in used:
        raise UnwritableSegment(
            f"{level.name}.e{level.control}", f"the control number {control} is used more than once"
        )
    used.add(control)
    return control
