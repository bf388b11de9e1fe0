"""The input and the failures of an operation in the child process."""

import contextlib
from collections.abc import Iterator
from typing import Any, Final

from molecule.connectors.pgp.secret_keys import (
    WrongPassphrase,
)

_REASON_LENGTH_MAX: Final = 300
LOCKED_KEY: Final = "cannot unlock `private_key`: check `passphrase`"

Job = dict[str, Any]


class JobFailure(Exception):
    """An expected failure. Its arguments are the error code and the message."""


@contextlib.contextmanager
def failing_as(code: str, problem: str) -> Iterator[None]:
    """Turn a library's error into a `JobFailure`."""
    try:
        yield
    except WrongPassphrase:
        raise JobFailure("bad_key", LOCKED_KEY) from None
    except (RuntimeError, ValueError) as error:
        if "out of memory" in str(error).lower():
            raise MemoryError from None
        raise JobFailure(code, f"{problem} ({_reason(error)})") from None


def _reason(error: Exception) -> str:
    return " ".join(str(error).partition("Stack backtrace")[0].split())[:_REASON_LENGTH_MAX]
