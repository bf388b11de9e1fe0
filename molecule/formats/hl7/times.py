"""Give the dates and times of a message their ISO 8601 form, with MSH-7's offset as the default."""

import re
from datetime import datetime
from typing import Final

from molecule.formats.hl7.segments import ISO, Segment, text_at

_MESSAGE_TIME: Final = 7
_FIELDS: Final = {
    tag: tuple(f"f{number}" for number in numbers)
    for tag, numbers in {
        "MSH": (_MESSAGE_TIME,),
        "EVN": (2, 3, 6),
        "PID": (7, 29, 33),
        "PV1": (44, 45),
        "PV2": (8, 9, 33),
        "ORC": (9, 15, 27),
        "OBR": (6, 7, 8, 14, 22, 36),
        "OBX": (12, 14, 19),
        "SPM": (17, 18, 19),
        "TQ1": (7, 8),
        "DG1": (5, 19),
        "PR1": (5,),
        "RXA": (3, 4, 16, 22),
        "TXA": (4, 6, 7, 8),
        "FT1": (4, 5),
        "AIS": (4,),
        "AL1": (6,),
    }.items()
}
_TIME: Final = re.compile(
    r"(\d{4})(?:(\d\d)(?:(\d\d)(?:(\d\d)(?:(\d\d)(?:(\d\d)(\.\d{1,6})?)?)?)?)?)?([+-]\d{4})?",
    re.ASCII,
)


def default_offset(header: Segment) -> str:
    """Return the offset of MSH-7, such as `-0500`, or "" if it has none."""
    match = _TIME.fullmatch(text_at(header, _MESSAGE_TIME))
    return match.groups("")[-1] if match else ""


def add_iso_times(tag: str, segment: Segment, offset: str) -> None:
    """Add the key `ISO` to each value of the segment's date and time fields."""
    for name in _FIELDS.get(tag, ()):
        for repetition in segment.get(name, ()):
            if "c1" in repetition:
                repetition[ISO] = repetition["c1"] and _iso(repetition["c1"], offset)


def _iso(text: str, default: str) -> str:
    """Return an invalid value unchanged, so that its target refuses it instead of storing null."""
    if (match := _TIME.fullmatch(text)) is None:
        return text
    year, month, day, hour, minute, second, fraction, own = match.groups("")
    if not day:
        return f"{year}-{month}" if month else year
    iso, offset = f"{year}-{month}-{day}", own or default
    if hour:
        iso += f"T{hour}:{minute or '00'}:{second or '00'}{fraction}"
        iso += offset and f"{offset[:3]}:{offset[3:]}"
    try:
        datetime.fromisoformat(iso)
    except ValueError:
        return text
    return iso
