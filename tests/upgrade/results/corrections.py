"""The only differences that the current code may have from the last release."""

from typing import Final

from tests.upgrade.results.comparison import Correction

CORRECTIONS: Final[tuple[Correction, ...]] = ()
