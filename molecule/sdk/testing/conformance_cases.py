"""The cases that a conformance adapter yields, each with the check of its rule."""

import asyncio
import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal
from typing import Any, Final

from molecule.component.contract import Reply
from molecule.engine.protocol import failures
from molecule.model.errors import StepError
from molecule.sdk.testing.assertions import require
from molecule.sdk.testing.triggers import FakeCluster, FakeTriggerContext, TriggerIdle

SAMPLE_BYTES: Final = b"\xff\xfe\r\n.\r\n" + bytes(range(256)) + b"\n "
"""Content for a round trip that has every byte value and is not valid UTF-8."""
SAMPLE_TEXT: Final = "007 Zoë's 東京 \U0001f680 50% a+b&c"
"""A string for a round trip that needs escaping in most protocols, and is a valid file name."""
SAMPLE_NUMBERS: Final = (0, -1, 9_007_199_254_740_993, Decimal("12345678901234567.89"))
"""Numbers for a round trip, of which a 64-bit float would round the last two."""

_ATTEMPT_S: Final = 120.0
_HIDING_ADVICE: Final = re.compile(
    r"on_error: *continue|ignore (the|this) error|verify: *(false|off)|\?\? *\[\]", re.IGNORECASE
)


@dataclass(frozen=True)
class RoundTrip:
    """Data at the source, and at the target after Molecule read it and wrote it back."""

    original: Any
    copy: Any

    async def check(self) -> None:
        """Require equal values, without counting a boolean as a number."""
        require(self.original not in (None, [], {}, ()), "a round trip needs data to compare")
        _require_same(self.original, self.copy, "the value")


def _require_same(original: Any, copy: Any, path: str) -> None:
    if isinstance(original, Mapping) and isinstance(copy, Mapping):
        changed = original.keys() ^ copy.keys()
        require(not changed, f"{path} lost or gained the names {changed}")
        for name, value in original.items():
            _require_same(value, copy[name], f"{path}[{name!r}]")
    elif isinstance(original, list | tuple) and isinstance(copy, list | tuple):
        require(len(original) == len(copy), f"{path} has {len(copy)} of {len(original)} items")
        for index, value in enumerate(original):
            _require_same(value, copy[index], f"{path}[{index}]")
    else:
        is_same = original == copy and isinstance(original, bool) == isinstance(copy, bool)
        require(is_same, f"{path} was {original!r}, but arrived as {copy!r}")


@dataclass(frozen=True)
class Refusal:
    """A request, not yet awaited, that the server refuses with the words in `reason`."""

    attempt: Awaitable[Any]
    reason: str

    async def check(self) -> None:
        """Require a definite failure, or rejected records, with the server's reason."""
        require(self.reason, "a refusal needs the server's reason")
        outcome = await _outcome(self.attempt)
        if isinstance(outcome, StepError):
            message = outcome.message
            require(
                failures.is_refusal(outcome.error_class, outcome.error_code),
                f"the class {outcome.error_class} leaves a definite refusal in doubt: {message}",
            )
        else:
            rejected = outcome.failed_records if isinstance(outcome, Reply) else ()
            require(rejected, f"the refused request succeeded with {outcome!r}")
            message = "\n".join(record.message for record in rejected)
        require(self.reason in message, f"the error omits the reason {self.reason!r}: {message}")
        require(not _HIDING_ADVICE.search(message), f"the advice would hide the error: {message}")


@dataclass(frozen=True)
class Gap:
    """The context of a trigger that ran after its source had discarded unread input.

    `extent` is text that the report must contain, such as the range of lost offsets.
    """

    context: FakeTriggerContext
    extent: str

    async def check(self) -> None:
        """Require a call of `report_gap` that gives the extent."""
        require(
            self.extent and any(self.extent in gap for gap in self.context.gaps),
            f"no gap with the extent {self.extent!r} was reported, only {self.context.gaps}",
        )


@dataclass(frozen=True)
class Duplicate:
    """The context of a trigger that received input again, and the right number of executions."""

    context: FakeTriggerContext
    executions: int = 1

    async def check(self) -> None:
        """Require that the input did not run again, and was counted as a duplicate."""
        started = len(self.context.cluster.executions)
        require(started == self.executions, f"{started} executions started, not {self.executions}")
        require(self.context.duplicates, "the duplicate was skipped without a report")


@dataclass(frozen=True)
class Order:
    """The cluster after a trigger with default settings read several updates to one key.

    `updates` lists them in the source's order. `select` extracts one from a document's value.
    """

    cluster: FakeCluster
    updates: Sequence[Any]
    select: Callable[[Any], Any] = lambda value: value

    async def check(self) -> None:
        """Require that the updates were submitted in order, and cannot run concurrently."""
        require(len(self.updates) > 1, "an order needs at least two updates")
        submitted = [self.select(value) for value in self.cluster.values()]
        require(submitted == list(self.updates), f"the updates were submitted as {submitted}")
        keys = [each.stamp.concurrency_key for each in self.cluster.executions.values()]
        require(
            len(keys) == 1 or (all(keys) and len(set(keys)) == 1),
            f"the updates can overtake each other, because their concurrency keys are {keys}",
        )


@dataclass(frozen=True)
class RejectedLogin:
    """A request or a trigger's `run`, not yet awaited, whose connection has a wrong password.

    If the server counts failed logins, `logins` returns that count. The error must not quote
    `password`.
    """

    attempt: Awaitable[Any]
    logins: Callable[[], int] | None = None
    password: str = ""

    async def check(self) -> None:
        """Require the error that makes the worker back off, after at most one login."""
        before = self.logins() if self.logins else 0
        outcome = await _outcome(self.attempt)
        require(
            isinstance(outcome, StepError) and outcome.is_login_rejected,
            f"a rejected login must raise a StepError with the code `credential`, not {outcome!r}",
        )
        is_quoted = self.password and self.password in f"{outcome}{outcome.facts}"
        require(not is_quoted, "the error quotes the password")
        logins = self.logins() - before if self.logins else 0
        require(logins <= 1, f"the wrong password was tried {logins} times")


async def _outcome(attempt: Awaitable[Any]) -> Any:
    try:
        return await asyncio.wait_for(attempt, _ATTEMPT_S)
    except (StepError, TriggerIdle) as error:
        return error
