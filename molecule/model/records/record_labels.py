"""Name the record that an input concerns, from the fields that a version's writes use as keys.

The state machine stores these labels, so the result for a given input must never change.
"""

import hashlib
import re
from collections.abc import Sequence
from functools import lru_cache
from typing import Any, Final, NamedTuple

import orjson

from molecule.model.runtime.versions import version_traits

SCHEME_LENGTH: Final = 6
"""A label starts with its scheme. Only labels of one scheme can be compared."""
_ZERO_DECIMALS: Final = re.compile(r"\.0*$")


class InputKey(NamedTuple):
    """The paths of the key's fields in an encoded input document."""

    paths: Sequence[Sequence[str]]
    is_exact: bool
    """Whether inputs with different values certainly write different records."""
    is_required: bool
    """Whether inputs without one readable key take turns, as a late write cannot be left out."""
    destination: Sequence[Sequence[str]] = ()
    """Those of `paths` that name a message's destination. Lists take turns per destination."""

    def trait(self) -> str:
        """Return the form in which a version stores it."""
        return version_traits.INPUT_KEY + orjson.dumps(tuple(self)).decode()


@lru_cache(maxsize=4_096)
def key_of(traits: tuple[str, ...]) -> tuple[InputKey, str] | None:
    """Return a version's key with its scheme, if it has one."""
    for trait in traits:
        if trait.startswith(version_traits.INPUT_KEY):
            key = InputKey(*orjson.loads(trait.removeprefix(version_traits.INPUT_KEY)))
            return key, hashlib.sha256(trait.encode()).hexdigest()[:SCHEME_LENGTH]
    return None


def digests(key: InputKey, content: bytes) -> list[str]:
    """Return the distinct key digests of encoded documents, or none if any key is unreadable."""
    try:
        keys = {
            "\0".join([_text(entry, path) for path in key.paths]): None
            for entry in orjson.loads(content)
        }
    except LookupError, TypeError, ValueError:
        return []
    return [hashlib.blake2b(one.encode(), digest_size=8).hexdigest() for one in keys]


def _text(value: Any, path: Sequence[str]) -> str:
    for name in path:
        value = value[name]
    if not isinstance(value, str | int):
        raise TypeError(path)
    # Equating too much only delays work. Unicode's case rules differ between Python versions.
    return _ZERO_DECIMALS.sub("", str(value).encode().lower().strip().decode()).lstrip("0")


def may_share_records(first: str, second: str) -> bool:
    """Return False only if two labels show that their executions write different records."""
    return first == second or first[:SCHEME_LENGTH] != second[:SCHEME_LENGTH]
