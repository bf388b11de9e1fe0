"""Decide whether a new password is too easy to guess."""

import threading
from typing import Final

from molecule.model.errors import InvalidInput

_LENGTH_MIN: Final = 8
_TRIVIAL_SCORE_MAX: Final = 1
"""The zxcvbn score of a password that takes fewer than a million guesses."""
_SCORE_MIN: Final = 3
"""The zxcvbn score of a password that takes about 100 million guesses."""
_RATED_LENGTH_MAX: Final = 48
"""Bounds the time for rating, which grows faster than the length."""
_LOCK: Final = threading.Lock()
"""zxcvbn keeps the user's name in a global dictionary."""
_GUESSABLE: Final = (
    "the password is too close to a common password, a simple pattern or the user's name; "
    "use several unrelated words"
)


def find_weakness(password: str, *, user: str, length_min: int) -> str:
    """Return why the password breaks the policy, or an empty string. Blocks.

    Raises `InvalidInput` for a trivial password, which no policy accepts.
    """
    if len(password) < _LENGTH_MIN:
        raise InvalidInput(f"the password is too short; use at least {_LENGTH_MIN} characters")
    from zxcvbn import zxcvbn  # Its word lists take megabytes, and passwords are rarely set.

    with _LOCK:
        rating = zxcvbn(password[:_RATED_LENGTH_MAX], [user, user.partition("@")[0], "molecule"])
    if rating["score"] <= _TRIVIAL_SCORE_MAX:
        raise InvalidInput(_GUESSABLE)
    if len(password) < length_min:
        return f"the password is too short; use at least {length_min} characters"
    return "" if rating["score"] >= _SCORE_MIN else _GUESSABLE
