"""Describe the person that a request concerns, and decide which data is theirs."""

import enum
import hashlib
import re
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final

import orjson

from molecule.data.record_journal import journal
from molecule.model.codec import lossless_json
from molecule.node.erasure.content import positions

ERASED: Final = "(erased)"
_DISTINCTIVE_LENGTH: Final = 6


class Match(enum.Enum):
    """How a dead letter, queue item or table row relates to a person."""

    NONE = enum.auto()
    MENTION = enum.auto()
    """It contains the key's value, but may belong to someone else."""
    OWN = enum.auto()


@dataclass(frozen=True)
class Subject:
    """A person in one environment. `key_value` is empty if only executions identify them."""

    environment: str
    key_name: str = ""
    key_value: str = ""
    executions: tuple[str, ...] = ()
    include: tuple[str, ...] = ()
    exclude: tuple[str, ...] = ()
    until_ms: int = 2**62
    """Data that arrived after this time is left alone."""
    journal_digest: bytes = b""
    """Stands in for a value that could not be recovered after a restore."""

    @cached_property
    def digest(self) -> bytes:
        """The key as record journals store it."""
        return self.journal_digest or journal.key_digest(self.key_name, self.key_value)

    @property
    def is_distinctive(self) -> bool:
        """Whether the value is unlikely to also be an order number, a quantity or a code."""
        return is_distinctive(self.key_value)

    @cached_property
    def _escaped(self) -> str:
        return orjson.dumps(self.key_value)[1:-1].decode()

    @cached_property
    def _pattern(self) -> re.Pattern[str]:
        forms = f"{re.escape(self.key_value)}|{re.escape(self._escaped)}"
        return re.compile(rf"(?:(?<![^\W_])|(?<=\\[nrt]))(?:{forms})(?![^\W_])")

    def is_mentioned(self, *texts: str) -> bool:
        """Return whether plain text or JSON has the value, other than inside a longer word."""
        return bool(self.key_value) and any(
            (self.key_value in text or self._escaped in text) and self._pattern.search(text)
            for text in texts
        )

    def is_quoted(self, *texts: str) -> bool:
        """Return whether a text has the value, and that is unlikely to be a coincidence."""
        return self.is_distinctive and self.is_mentioned(*texts)

    def is_field_of(self, record: Any) -> bool:
        """Return whether any field of an object or a row has exactly the value."""
        if not (self.key_value and isinstance(record, dict | list)):
            return False
        return self.key_value in map(_text, record.values() if isinstance(record, dict) else record)

    def is_in_fields(self, value: Any, names: Collection[str]) -> bool:
        """Return whether a field with one of these names has the value, at any depth."""
        if not (names and self.key_value):
            return False
        if isinstance(value, dict):
            if any(_text(value.get(name)) == self.key_value for name in names):
                return True
            value = list(value.values())
        return isinstance(value, list) and any(self.is_in_fields(item, names) for item in value)

    def owners(self, value: Any) -> set[str]:
        """Return the values of the outermost key fields, and "" for a list item that lacks one."""
        if isinstance(value, dict):
            if owner := _text(value.get(self.key_name)):
                return {owner}
            nested = (each for each in value.values() if isinstance(each, dict | list))
            return set().union(*map(self.owners, nested))
        items = list(map(self.owners, value)) if isinstance(value, list) else []
        return set().union(*(each or {""} for each in items)) if any(items) else set()

    def owns(self, value: Any) -> bool:
        """Return whether the key fields of a value name this person and no other."""
        return self.owners(value) == {self.key_value}

    def match(self, location: str, content: str, keys: Iterable[str] = ()) -> Match:
        """Classify a JSON value that is stored under `keys` in a table, queue or process."""
        keys = tuple(keys)
        if not self.is_mentioned(content, *keys):
            return Match.NONE
        if not self.is_mentioned(positions.json_without(content), *keys):
            return Match.NONE
        if location in self.include:
            return Match.OWN
        owners = {text for name, text in scalar_fields(content) if name == self.key_name}
        is_keyed = self.is_distinctive and self.key_value in keys
        return Match.OWN if is_keyed or owners == {self.key_value} else Match.MENTION


def is_distinctive(value: str) -> bool:
    """Return whether a value is unlikely to also be an order number, a quantity or a code."""
    return len(value) >= _DISTINCTIVE_LENGTH and not value.isdecimal()


def _text(value: Any) -> str:
    return "" if value is None or isinstance(value, dict | list | bytes) else str(value)


def key_digest(environment: str, name: str, value: str) -> str:
    """Return the form in which the record of an erasure stores a business key."""
    return hashlib.sha256(orjson.dumps(["erasure", environment, name, value])).hexdigest()


def scalar_fields(content: str) -> Iterator[tuple[str, str]]:
    """Yield each string and number in a JSON value as text, with the name of its field."""
    try:
        pending: list[tuple[str, Any]] = [("", lossless_json.loads_stored(content))]
    except ValueError:
        return
    while pending:
        name, value = pending.pop()
        if isinstance(value, dict):
            # The `id` of an encoded document is only its position.
            is_document = value.keys() >= {"id", "media_type", "value"}
            pending += (field for field in value.items() if not (is_document and field[0] == "id"))
        elif isinstance(value, list):
            pending += ((name, element) for element in value)
        elif value is not None:
            yield name, value if isinstance(value, str) else lossless_json.dumps(value).decode()
