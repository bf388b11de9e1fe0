"""The path rules of Windows."""

import re
from typing import Final

from molecule.sdk import data_error
from molecule.sdk.files import WINDOWS_PATH, PathStyle

_INVALID: Final = re.compile(r'[<>:"|?*\x00-\x1f\ud800-\udfff]|[. ](?:/|$)')
"""Servers accept some of these names. A colon, for example, writes to a hidden data stream."""


class WindowsPaths(PathStyle):
    """Paths that use either slash, and whose case does not matter."""

    place = WINDOWS_PATH

    def normalize(self, path: str) -> str:
        """Return `path` with forward slashes. Raises a data error if Windows forbids it."""
        path = path.replace("\\", "/")
        if _INVALID.search(path):
            raise data_error(
                f"{path[:120]!r} is not a valid path on a Windows share: a name must not contain "
                '< > : " | ? * or a control character, or end with a dot or a space',
                field="path",
            )
        return path

    def comparable(self, path: str) -> str:
        """Return `path` in lower case, with forward slashes."""
        return path.replace("\\", "/").lower()


WINDOWS_PATHS: Final = WindowsPaths()
