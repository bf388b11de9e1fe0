"""Convert between the date and number formats of profile elements and the values inside a map."""

import json
import re
from typing import Final

from molecule.boomi import date_masks
from molecule.boomi.jsonata_text import quote
from molecule.boomi.maps import library
from molecule.boomi.maps.expression_text import HINT, is_constant
from molecule.boomi.profiles import Node, Profile
from molecule.boomi.sql import sql_lookups
from molecule.boomi.translation import Translation, UntranslatableError
from molecule.expression import number_pictures
from molecule.expression.dates import date_pictures

_EPOCH: Final = {"yyyy": "1970", "MM": "01", "dd": "01"}
_SHORT_YEAR: Final = re.compile(r"((?:MM(?!M)|MMM(?!M)|dd|[-/. ])*)yy(?!y)")
_ISO: Final = "yyyy-MM-dd'T'HH:mm:ss.SSS'Z'"
_DATE_HINT: Final = "use `$instant` and `$format_time`"


def read(translation: Translation, value: str, node: Node, profile: Profile) -> str:
    """Return a source element as a plain number, a date in Boomi's internal format, or as it is."""
    if profile.format == "rows":
        is_date = node.data_type == "datetime"
        return sql_lookups.internal_date(translation, value) if is_date else value
    if node.data_type == "datetime":
        return convert_date(translation, value, node.mask, date_masks.INTERNAL)
    _refuse_sign(node)
    if node.mask:
        value = parse_number(translation, value, node.mask)
    if node.implied_decimals:
        factor = quote(f"0.{'1'.zfill(node.implied_decimals)}")
        value = library.call(translation, "scaled", value, factor)
    return value


def write(translation: Translation, value: str, node: Node, profile: Profile) -> str:
    """Convert a value to the target element's type. An empty value leaves the field out."""
    is_typed = profile.format in {"json", "rows"} and node.data_type in {"number", "boolean"}
    if profile.format != "rows":
        if node.data_type == "datetime":
            return convert_date(translation, value, date_masks.INTERNAL, node.mask)
        _refuse_sign(node)
        if node.implied_decimals:
            factor = quote("1" + "0" * node.implied_decimals)
            value = library.call(translation, "scaled", value, factor)
        if mask := node.mask or ("0" if node.implied_decimals else ""):
            value = format_number(translation, value, mask)
            if not is_typed:
                return value
            value = f"$number_field({parse_number(translation, value, mask)})"
            if set(mask) - set("#0."):
                raise UntranslatableError(f"the format {mask} gives no JSON number", HINT)
            return value
    if is_typed:
        return f"${node.data_type}_field({value})"
    return value if is_constant(value) and value != '""' else f"$text_field({value})"


def convert_date(translation: Translation, value: str, source: str, target: str) -> str:
    """Return an expression that converts a date between two Java masks."""
    if not source or not target:
        raise UntranslatableError("a date has no format", _DATE_HINT)
    seconds, _, fraction = source.partition(".")
    has_odd_fraction = set(fraction) == {"S"} and fraction != "SSS"
    mask = seconds if has_odd_fraction else source
    letters = re.sub(r"'[^']*'", " ", mask)
    if set(re.findall("S+", letters)) - {"SSS"}:
        reason = f"Java reads the fraction in {source} as a number of milliseconds"
        raise UntranslatableError(reason, _DATE_HINT)
    if short := _SHORT_YEAR.match(mask):
        value = library.call(translation, "with_century", value, len(short[1]))
        mask = f"{short[0]}yy{mask[short.end() :]}"
    if absent := {part: text for part, text in _EPOCH.items() if part[0] not in letters}:
        prefix = quote(f"{'-'.join(absent.values())} ")
        value = library.call(translation, "with_prefix", prefix, value)
        mask = f"{'-'.join(absent)} {mask}"
    picture = date_masks.picture(mask)
    try:
        date_pictures.parse("", json.loads(picture))
    except date_pictures.UnsupportedPicture:
        raise UntranslatableError(f"dates cannot be read as {source}", _DATE_HINT) from None
    except date_pictures.NoMatch:
        pass
    name = "convert_date_with_millis" if has_odd_fraction else "convert_date"
    if set(re.findall("S+", re.sub(r"'[^']*'", " ", target))) <= {"SSS"}:
        return library.call(translation, name, value, picture, date_masks.picture(target))
    # Java's `S` counts milliseconds, where a picture has only the fraction of a second.
    iso = library.call(translation, name, value, picture, date_masks.picture(_ISO))
    return f"($iso := {iso}; $iso ? {date_masks.formatted('$toMillis($iso)', target)})"


def parse_number(translation: Translation, value: str, mask: str) -> str:
    return library.call(translation, "number_from", value, _number_picture(mask))


def format_number(translation: Translation, value: str, mask: str) -> str:
    return library.call(translation, "number_as", value, _number_picture(mask))


def _number_picture(mask: str) -> str:
    try:
        number_pictures.read_picture(mask)
    except ValueError as error:
        reason = f"the number format {quote(mask)} has no translation: {error}"
        raise UntranslatableError(reason, "use `$format_decimal`") from None
    return quote(mask)


def _refuse_sign(node: Node) -> None:
    if node.is_signed:
        raise UntranslatableError("the last digit of a number carries its sign", HINT)
