"""Compare the values of two applications, which spell and normalize them differently."""

import hashlib
import html
import re
import unicodedata
from datetime import UTC, datetime
from decimal import Decimal
from typing import Any, Final

import orjson

from molecule.component.conversions.exact_numbers import decimal_of
from molecule.model.sync.links import Values
from molecule.model.types.exact_number import FLOATS, is_float_result_of, unspelled

_STORED_LENGTH_MAX: Final = 200
_SHORT_TYPES: Final = frozenset({int, *FLOATS, bool, type(None)})
_TRUNCATED_LENGTH_MIN: Final = 10
_PHONE_DIGITS_MIN: Final = 6
_MINUTE_S: Final = 60
_HALF_CENT: Final = Decimal("0.005")
_DATE: Final = re.compile(r"\d{4}-\d\d-\d\d")
_PHONE: Final = re.compile(r"[+\d][\d ()./-]+|\([\d ()./+-]+")
_TAG: Final = re.compile(r"</?[a-zA-Z][^<>]*>")


def is_empty(value: Any) -> bool:
    """Return whether a value is one of the forms in which applications store nothing."""
    return value is None or value in ("", [], {})


def stored(value: Any) -> Any:
    """Return a value as a link keeps it: a long one becomes its start and a digest."""
    text = value
    if isinstance(value, list | dict):
        text = orjson.dumps(value, float, orjson.OPT_SORT_KEYS).decode()
    if not isinstance(text, str) or len(text) <= _STORED_LENGTH_MAX:
        return value
    digest = hashlib.blake2b(text.encode(errors="replace"), digest_size=12).hexdigest()
    return f"{text[: _STORED_LENGTH_MAX // 2]}… #{digest}"


def all_stored(values: Values) -> Values:
    """Apply `stored` to every field. The result is `values` itself if all are short scalars."""
    for one in values.values():
        if len(one) > _STORED_LENGTH_MAX if type(one) is str else type(one) not in _SHORT_TYPES:
            return {name: stored(value) for name, value in values.items()}
    return values


def same(one: Any, other: Any) -> bool:
    """Return whether two values differ at most in their JSON type or spelling."""
    if one == other or (is_empty(one) and is_empty(other)):
        return True
    if isinstance(one, float) and isinstance(other, float):
        return f"{one:.15g}" == f"{other:.15g}"  # Further digits are the noise of arithmetic.
    if is_float_result_of(one, other) or is_float_result_of(other, one):
        return True
    if isinstance(one, str) and isinstance(other, str):
        # Two strings are never compared as numbers, because "007" and "7" may be different codes.
        return (instant := instant_of(one)) is not None and instant == instant_of(other)
    if isinstance(one, bool) or isinstance(other, bool):
        return {str(one).lower(), str(other).lower()} in (
            {"true"},
            {"false"},
            {"true", "1"},
            {"false", "0"},
        )
    return (number := decimal_of(one)) is not None and number == decimal_of(other)


def resembles(sent: Any, shown: Any) -> bool:
    """Return whether an application may have rounded or normalized `sent` into `shown`."""
    if same(sent, shown):
        return True
    if is_empty(sent):
        return shown is False or decimal_of(shown) == 0
    if isinstance(sent, dict) and isinstance(shown, dict):
        return all(resembles(value, shown.get(name)) for name, value in sent.items())
    if isinstance(sent, list) and isinstance(shown, list):
        return all(any(resembles(one, other) for other in shown) for one in sent) and all(
            any(resembles(one, other) for one in sent) for other in shown
        )
    exact, rounded = decimal_of(sent), decimal_of(shown)
    if exact is not None and rounded is not None:
        unit = Decimal(1).scaleb(min(0, int(rounded.as_tuple().exponent)))
        is_float = unit < Decimal("1e-5") and abs(exact - rounded) <= abs(exact) / 1_000_000
        is_cut = exact * rounded >= 0 and 0 <= abs(exact) - abs(rounded) < unit
        return is_float or is_cut or abs(exact - rounded) <= unit / 2
    return isinstance(sent, str) and _resembles_text(sent, "" if shown is None else str(shown))


def is_negligible(sent: Any, shown: Any) -> bool:
    """Return whether two values that resemble each other mean the same to any reader."""
    exact, rounded = decimal_of(sent), decimal_of(shown)
    if exact is not None and rounded is not None:
        return abs(exact - rounded) <= min(_HALF_CENT, abs(exact) / 20)
    if isinstance(sent, list) and isinstance(shown, list):
        return sorted(map(str, sent)) == sorted(map(str, shown))
    if not isinstance(sent, str) or is_empty(sent):
        return is_empty(sent) or same(sent, shown)
    words, others = sent.split(), str(shown or "").split()
    is_address = len(words) == 1 and "@" in sent
    return same(sent, shown) or words == others or (is_address and [words[0].lower()] == others)


def is_shortened(sent: Any, shown: Any) -> bool:
    """Return whether `shown` lacks digits or letters of a value that it resembles."""
    if decimal_of(sent) is not None and decimal_of(shown) is not None:
        return not is_negligible(sent, shown)
    return len(_folded(str(shown))) < len(_folded(str(sent)))


def is_read_as_local_time(sent: Any, shown: Any) -> bool:
    """Return whether an application gave its own offset to a time that the sync takes for UTC."""
    if not all(isinstance(one, str) and instant_of(one) for one in (sent, shown)):
        return False
    plain, local = datetime.fromisoformat(sent), datetime.fromisoformat(shown)
    return plain.tzinfo is None and local.tzinfo is not None and not resembles(sent, shown)


def match_key(values: list[Any]) -> tuple[str, ...]:
    """Return a key that all values share which might name the same record."""
    return tuple(map(_key_part, values))


def _key_part(value: Any) -> str:
    if isinstance(value, bool) or (isinstance(value, float) and value.is_integer()):
        return str(int(value))
    text = "" if value is None else str(unspelled(value)).strip()
    instant = instant_of(text)
    return str(instant.timestamp()) if instant else text.casefold()


def is_certain_match(one: Any, other: Any) -> bool:
    """Return whether two values with the same `match_key` name one record beyond doubt."""
    # Codes may depend on case, but mail addresses do not in practice.
    return same(one, other) or str(one).strip() == str(other).strip() or "@" in str(one)


def _resembles_text(sent: str, shown: str) -> bool:
    if (exact := instant_of(sent)) and (rounded := instant_of(shown)):
        if _DATE.fullmatch(sent) or _DATE.fullmatch(shown):
            return sent[:10] == shown[:10]
        return abs((exact - rounded).total_seconds()) < (1 if rounded.second else _MINUTE_S)
    whole, part = _folded(sent), _folded(shown)
    if _PHONE.fullmatch(sent) and _PHONE.fullmatch(shown):
        short, long = sorted((whole.lstrip("0"), part.lstrip("0")), key=len)
        if len(short) >= _PHONE_DIGITS_MIN and long.endswith(short):
            return True
    if not part:
        return sent.split() == shown.split()
    if shown.startswith(sent) and shown[len(sent) :].strip():
        return False  # A user may have appended only punctuation.
    return whole == part or (len(shown) >= _TRUNCATED_LENGTH_MIN and whole.startswith(part))


def _folded(text: str) -> str:
    plain = unicodedata.normalize("NFKD", html.unescape(_TAG.sub("", text)))
    return "".join(filter(str.isalnum, plain.casefold()))


def instant_of(text: str) -> datetime | None:
    """Return the time that a string in ISO format names. Without an offset, it counts as UTC."""
    if not _DATE.match(text):
        return None
    try:
        instant = datetime.fromisoformat(text)
    except ValueError:
        return None
    return instant if instant.tzinfo else instant.replace(tzinfo=UTC)
