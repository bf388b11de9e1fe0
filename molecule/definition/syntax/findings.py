"""Collect all errors and warnings in a user's file instead of stopping at the first."""

import difflib
import re
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import replace

from molecule.model.errors import Finding


class Advisory(Finding):
    """A warning that fails lint only in a process that names a schema."""


class OptionalAdvisory(Advisory):
    """A warning that lint always lists as a suggestion."""

    __slots__ = ()


class Refusal(Finding):
    """Refuses a deployment in every environment, although drafts and tests still run.

    It travels among the warnings. If it has a code, `accept_warnings` can lift it.
    """

    __slots__ = ()


class Findings:
    """The errors and warnings of one file.

    Each list holds up to `limit` entries, followed by one that notes the overflow, and by the
    remaining refusals and warnings that have a code.

    An error either makes a file unreadable, or is an *admission* error, which only refuses a new
    deployment. With `is_stored`, the file belongs to a stored version, which must always open, so
    admission errors are ignored.
    """

    def __init__(self, file: str, *, limit: int, is_stored: bool = False) -> None:
        self.file = file
        self.is_stored = is_stored
        self._limit = limit
        self.errors: list[Finding] = []
        self.warnings: list[Finding] = []

    def add(self, position: tuple[int, int], where: str, what: str, hint: str = "") -> None:
        """Record an error. Nothing is built from a file that has one."""
        self._append(self.errors, Finding(self.file, *position, where, what, hint))

    def refuse(self, position: tuple[int, int], where: str, what: str, hint: str = "") -> None:
        """Record an admission error."""
        with self.admission():
            self.add(position, where, what, hint)

    @contextmanager
    def admission(self) -> Iterator[None]:
        """Treat the errors of the block as admission errors."""
        count = len(self.errors)
        yield
        if self.is_stored:
            del self.errors[count:]

    def warn(
        self, position: tuple[int, int], where: str, what: str, hint: str = "", code: str = ""
    ) -> None:
        """Record a warning about something that is valid but risky."""
        self._append(self.warnings, Finding(self.file, *position, where, what, hint, code))

    def refuse_deployment(
        self, position: tuple[int, int], where: str, what: str, hint: str
    ) -> None:
        """Record a `Refusal` for something that is certainly wrong."""
        self._append(self.warnings, Refusal(self.file, *position, where, what, hint))

    def suggest(self, position: tuple[int, int], where: str, what: str, hint: str) -> None:
        """Record a warning that never fails lint or a deployment."""
        self._append(self.warnings, OptionalAdvisory(self.file, *position, where, what, hint))

    def in_order(self) -> tuple[Finding, ...]:
        """Return all errors, sorted by position."""
        return tuple(sorted(self.errors, key=_by_position))

    def warnings_in_order(self) -> tuple[Finding, ...]:
        """Return all warnings, sorted by position."""
        return tuple(sorted(self.warnings, key=_by_position))

    def _append(self, to: list[Finding], finding: Finding) -> None:
        # A deployment must see everything that it may refuse.
        if len(to) < self._limit or finding.code or isinstance(finding, Refusal):
            to.append(finding)
        elif len(to) == self._limit:
            what = "too many findings; the rest are not shown"
            to.append(replace(finding, where="", what=what, hint="fix the ones above first"))


def did_you_mean(word: str, candidates: Iterable[str], *, or_all: bool = True) -> str:
    """Return a hint that suggests the closest match for `word`.

    If nothing is close, the hint lists all candidates, or is empty if `or_all` is false.
    """
    words = sorted(candidates)
    near = difflib.get_close_matches(word, words, n=1, cutoff=0.6)
    if near:
        return f"did you mean {near[0]}?"
    return f"available: {', '.join(words)}" if words and or_all else ""


def shortened(name: str, candidates: Iterable[str]) -> str:
    """Return the candidate that is `name` and one more word, as `due_date` is for `due`, or ""."""
    words = _words(name)
    return min((one for one in candidates if words and _words(one)[:-1] == words), default="")


def _words(name: str) -> list[str]:
    return [word.lower() for word in re.split(r"[-_ ]|(?<=[a-z])(?=[A-Z])", name) if word]


def _by_position(finding: Finding) -> tuple[str, int, int]:
    return finding.file, finding.line, finding.column
