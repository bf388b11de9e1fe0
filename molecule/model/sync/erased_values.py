"""Replace the values in a link with checksums, which still show whether a side has changed.

Without them, the next edit would look like a conflict, and could be overwritten.
"""

import hashlib
from dataclasses import replace
from typing import Any, Final

from molecule.model.codec import lossless_json, payload
from molecule.model.sync.links import Link, Values

ERASED: Final = "(erased)"
_PREFIX: Final = f"{ERASED} #"


def is_erased(value: Any) -> bool:
    """Return whether a value is the result of `erased`."""
    return isinstance(value, str) and value.startswith(_PREFIX)


def erased(value: Any) -> Any:
    """Return the checksum that stands for a value. An empty value stays as it is."""
    if value in (None, "", [], {}) or is_erased(value):
        return value
    content = payload.encode_value(lossless_json.normalize(value))
    return _PREFIX + hashlib.blake2b(content, digest_size=4).hexdigest()


def all_erased(values: Values) -> Values:
    """Apply `erased` to every field."""
    return {name: erased(value) for name, value in values.items()}


def without_values(link: Link) -> Link:
    """Return a link with the same IDs, state and intent, and with no other values."""
    if (attention := link.attention) is not None:
        source, target = (values and all_erased(values) for values in attention.seen)
        candidates = tuple((key, all_erased(values)) for key, values in attention.candidates)
        attention = attention._replace(
            message=ERASED, seen=(source, target), candidates=candidates, parents=()
        )
    lost = tuple(one._replace(value=ERASED) for one in link.lost)
    return replace(link, agreed=list(map(all_erased, link.agreed)), attention=attention, lost=lost)
