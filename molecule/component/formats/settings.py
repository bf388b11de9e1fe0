"""Validate a user-written map of settings, reporting each error with its path."""

from collections.abc import Collection, Iterator, Mapping
from typing import Any, Final

from molecule.model.errors import InvalidConfig

_SHOWN_LENGTH: Final = 40


class Settings:
    """A user-written map with one validating getter per value type.

    The getters raise `InvalidConfig`. Call `reject_unknown` to catch misspelled names.
    """

    def __init__(self, given: Any, place: str) -> None:
        if not isinstance(given, dict):
            raise InvalidConfig(f"{place}: must be a map of settings, got {_shown(given)}")
        self._given: Mapping[str, Any] = given
        self._place = place

    def refuse(self, name: str, what: str) -> InvalidConfig:
        """Return an error about the setting `name`, for the caller to raise."""
        return InvalidConfig(f"{self._place}.{name}: {what}")

    def only(self, *known: str) -> None:
        """Raise if the map has a setting that is not allowed, so a typo is never ignored."""
        for name in self._given:
            if name not in known:
                raise self.refuse(
                    str(name), f"unknown setting; valid settings are {', '.join(known)}"
                )

    def has(self, name: str) -> bool:
        """Return True if the setting is present."""
        return name in self._given

    def is_word(self, name: str, word: str) -> bool:
        """Return True if the setting is exactly `word`."""
        return self._given.get(name) == word

    def text(self, name: str) -> str:
        """Return a required, non-empty string."""
        value = self._given.get(name)
        if not isinstance(value, str) or not value:
            raise self.refuse(name, f"must be a non-empty string, got {_shown(value)}")
        return value

    def character(self, name: str, default: str) -> str:
        """Return a single printable character, space or tab."""
        value = self._given.get(name, default)
        if isinstance(value, str) and len(value) == 1 and (value.isprintable() or value == "\t"):
            return value
        raise self.refuse(name, f"must be a single character in quotes, got {_shown(value)}")

    def choice(self, name: str, choices: Collection[str], default: str) -> str:
        """Return a value that must be one of `choices`."""
        value = self._given.get(name, default)
        if value not in choices:
            raise self.refuse(name, f"must be one of {', '.join(choices)}; got {_shown(value)}")
        return str(value)

    def flag(self, name: str, *, default: bool) -> bool:
        """Return a boolean."""
        value = self._given.get(name, default)
        if not isinstance(value, bool):
            raise self.refuse(name, f"must be true or false, got {_shown(value)}")
        return value

    def whole(self, name: str, *, minimum: int, maximum: int, default: int | None = None) -> int:
        """Return an integer from `minimum` to `maximum`."""
        value = self._given.get(name, default)
        if not isinstance(value, int) or isinstance(value, bool) or not minimum <= value <= maximum:
            told = f"must be an integer from {minimum} to {maximum}, got {_shown(value)}"
            raise self.refuse(name, told)
        return value

    def items(self, name: str) -> Iterator["Settings"]:
        """Return the maps of a required, non-empty list."""
        value = self._given.get(name)
        if not isinstance(value, list) or not value:
            raise self.refuse(name, f"must be a non-empty list, got {_shown(value)}")
        return (Settings(item, f"{self._place}.{name}[{at}]") for at, item in enumerate(value))

    def texts(self, name: str) -> tuple[str, ...]:
        """Return a required, non-empty list of strings."""
        value = self._given.get(name)
        if isinstance(value, list) and value and all(isinstance(one, str) for one in value):
            return tuple(value)
        raise self.refuse(name, f"must be a non-empty list of strings, got {_shown(value)}")

    def inner(self, name: str) -> "Settings":
        """Return a nested map of settings."""
        return Settings(self._given.get(name), f"{self._place}.{name}")

    def names(self) -> tuple[str, ...]:
        """Return the keys of a map whose keys the user chooses."""
        for name in self._given:
            if not isinstance(name, str) or not name:
                raise self.refuse(str(name), "the key must be a non-empty string; put it in quotes")
        return tuple(self._given)


def _shown(value: Any) -> str:
    if value is None:
        return "nothing"
    told = repr(value)
    return told if len(told) <= _SHOWN_LENGTH else f"{told[:_SHOWN_LENGTH]}..."
