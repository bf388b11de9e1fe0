"""Options shared by many commands, and helpers that validate option values."""

import contextlib
import secrets
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Annotated

from cyclopts import Parameter

from molecule.cli import context, output
from molecule.cli.calls import Call, Cluster
from molecule.cli.failures import ExitCode, Failure
from molecule.cli.output import Form
from molecule.definition import durations
from molecule.model.keys import make_key


@Parameter(name="*")
@dataclass(frozen=True, slots=True)
class Shared:
    """Options that select the cluster and the output format."""

    output: Annotated[Form, Parameter(name=["--output", "-o"])] = "table"
    """Output format: table (default), json or yaml."""
    context: Path | None = None
    """Context file. Default: MOLECULE_CONTEXT, or else the nearest .molecule/context.json."""

    def cluster(self, *, expired_too: bool = False) -> Cluster:
        """Return a client for the selected context, optionally accepting expired certificates."""
        return Cluster(context.find(self.context, start=Path.cwd()), expired_too=expired_too)

    def tell(self, call: Call, *, columns: Sequence[str] = ()) -> None:
        """Send a request and print the response, using `columns` for table output."""
        with self.cluster() as cluster:
            answer = cluster.ask(call)
        output.show(answer.value, form=self.output, columns=columns)


@Parameter(name="*")
@dataclass(frozen=True, slots=True)
class Page:
    """Pagination options for list commands."""

    limit: int = 50
    """Maximum number of rows to show. Default: 50."""
    cursor: str = ""
    """Continue from this cursor, which the previous page printed."""

    def query(self) -> dict[str, str]:
        """Return the pagination query parameters."""
        return given(limit=str(self.limit), cursor=self.cursor)


ExpiredOk = Annotated[
    bool,
    Parameter(
        name="--expired-certificate-ok",
        help=(
            "Connect to nodes whose certificates have expired. The CA and host name are "
            "still verified."
        ),
    ),
]

SHARED = Shared()
PAGE = Page()


def given(**parameters: str | None) -> dict[str, str]:
    """Return the parameters that have a non-empty value."""
    return {name: text for name, text in parameters.items() if text}


def chosen(**filters: str | None) -> dict[str, str]:
    """Return the filters that were set for a bulk action, rejecting empty values.

    An empty value is probably an unset shell variable. Ignoring it would select more items than
    intended.
    """
    for name, text in filters.items():
        if text is not None and not text.strip():
            raise Failure(
                f"--{name} is empty",
                why=(
                    "an empty filter would select more than intended; a shell variable may be unset"
                ),
                then="pass a value, or omit the option",
                code=ExitCode.WRONG_USAGE,
            )
    return {name: text for name, text in filters.items() if text is not None}


def milliseconds(text: str, option: str) -> int:
    """Parse a duration such as `30s` into milliseconds, or raise a usage `Failure`."""
    asked = durations.milliseconds(text)
    if asked is None:
        raise Failure(
            f"{option} {text} is not a valid duration",
            then="use a value such as 500ms, 30s, 5m, 2h or 1d",
            code=ExitCode.WRONG_USAGE,
        )
    return asked


def instant(text: str) -> str:
    """Convert a relative time such as `2h` to epoch milliseconds.

    Any other text is returned unchanged, for the gateway to validate.
    """
    ago_ms = durations.milliseconds(text)
    return text if ago_ms is None else str(max(1, time.time_ns() // 1_000_000 - ago_ms))


def instant_ms(text: str, option: str) -> int:
    """Parse `2h` (ago) or an ISO 8601 time with a time zone into epoch milliseconds."""
    asked = instant(text)
    if asked.isdecimal():
        return int(asked)
    found: datetime | None = None
    with contextlib.suppress(ValueError):
        found = datetime.fromisoformat(asked)
    if found is None or found.tzinfo is None:
        raise Failure(
            f"{option} {text} is not a valid time",
            then=(
                "use a time with a time zone, such as 2026-01-31T12:00:00Z, or 2h for two hours ago"
            ),
            code=ExitCode.WRONG_USAGE,
        )
    return (found - datetime.fromtimestamp(0, UTC)) // timedelta(milliseconds=1)


def idempotency_key(asked: str | None) -> str:
    """Validate the user's idempotency key, or generate one if none was given.

    An empty key is rejected, because it is probably an unset shell variable.
    """
    if asked is None:
        return make_key(time.time_ns() // 1_000_000, secrets.token_bytes(10))
    if not asked:
        raise Failure(
            "--key is empty",
            why="without a key, a retry cannot be distinguished from a new request",
            then="pass a key, or omit --key to have one generated and printed",
            code=ExitCode.WRONG_USAGE,
        )
    if not asked.isascii():  # It is sent in an HTTP header.
        raise Failure(
            f"--key {asked} contains invalid characters",
            then="use visible ASCII characters without spaces",
            code=ExitCode.WRONG_USAGE,
        )
    return asked


def confirm(question: str, *, is_sure: bool) -> None:
    """Ask for confirmation unless `--yes` was given, and raise `Failure` if declined."""
    if is_sure:
        return
    if not sys.stdin.isatty():
        raise Failure(
            f"{question} Cannot ask for confirmation because stdin is not a terminal",
            then="add --yes to skip the confirmation",
            code=ExitCode.WRONG_USAGE,
        )
    print(f"{question} [y/N] ", end="", file=sys.stderr, flush=True)
    if sys.stdin.readline().strip().lower() not in {"y", "yes"}:
        raise Failure("cancelled; nothing was changed")
