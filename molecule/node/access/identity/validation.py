"""Validate the names of new users and API tokens."""

import re
from typing import Final

from molecule.access.policy import ADMIN
from molecule.model.errors import InvalidInput

_NAME: Final = re.compile(r"[a-z0-9][a-z0-9._@+-]{0,127}")


def check_name(noun: str, name: str) -> None:
    """Raise `InvalidInput` unless a new user or token may have this name."""
    if name == ADMIN.name:
        raise InvalidInput(f"the name {name} is reserved for the admin token; choose another")
    if not _NAME.fullmatch(name):
        raise InvalidInput(
            f"{name!r} is not a valid {noun} name; use up to 128 lower-case letters, digits and "
            "the characters . _ @ + -, starting with a letter or digit"
        )
