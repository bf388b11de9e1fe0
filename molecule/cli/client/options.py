"""Options shared by many commands, and helpers that validate option values."""

import contextlib
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from cyclopts import Parameter

from molecule.cli.client import output
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.output import OutputFormat
from molecule.client import context_file
from molecule.client.context_file import Context
from molecule.client.failover import ApiRequest, Model_co
from molecule.client.generated_keys import KEYS
from molecule.definition.syntax import durations

if TYPE_CHECKING:
    from molecule.cli.client.api_client import ClusterClient


@Parameter(name="*")
@dataclass(frozen=True, slots=True)
class CommonOptions:
    """Options that select the cluster and the output format."""

    output: Annotated[OutputFormat, Parameter(name=["--output", "-o"])] = "table"
    """Output format: table (default), json or yaml."""
    context: Path | None = None
    """Context file or kubernetes:NAMESPACE. Default: MOLECULE_CONTEXT or .molecule/context.json."""
    reason: Annotated[str, Parameter(show=False)] = ""
    """The reason for a change. A command's own `reason` parameter takes the option instead."""
    site: str | None = None
    """Have the hub relay the command to this site alone. `hub` leaves out all sites."""

    def find_context(self) -> Context:
        """Return the selected context, for a command that a hub cannot relay."""
        if self.site is not None:
            raise Failure(
                "this command cannot be relayed to a site",
                hint="omit --site, or run the command with the site's own context",
                code=ExitCode.WRONG_USAGE,
            )
        return context_file.find(self.context, start=Path.cwd())

    def cluster(self, *, allow_expired: bool = False) -> ClusterClient:
        """Return a client for the selected context, optionally accepting expired certificates."""
        # Commands that need no cluster share these options, and should not load the HTTP library.
        from molecule.cli.client.api_client import ClusterClient

        return ClusterClient(
            context_file.find(self.context, start=Path.cwd()),
            allow_expired=allow_expired,
            reason=self.reason,
            site=self.site,
        )

    def request(self, call: ApiRequest[Model_co]) -> Model_co:
        """Send a command's only request, and return the body of the response."""
        with self.cluster() as cluster:
            return cluster.request(call).value

    def request_and_print(self, call: ApiRequest, *, columns: Sequence[str] = ()) -> None:
        """Send a request and print the response, using `columns` for table output."""
        output.show(self.request(call), form=self.output, columns=columns)


@Parameter(name="*")
@dataclass(frozen=True, slots=True)
class PageOptions:
    """Pagination options for list commands."""

    limit: int = 50
    """Maximum number of rows to show. Default: 50."""
    cursor: str = ""
    """Continue from this cursor, which the previous page printed."""

    def query(self) -> dict[str, str]:
        """Return the pagination query parameters."""
        return non_empty(limit=str(self.limit), cursor=self.cursor)


RunEnvironment = Annotated[
    str,
    Parameter(help="Environment to run in. Required if the process is deployed to more than one."),
]
Overwrite = Annotated[
    bool, Parameter(help="Allow old or partial data to replace what a target holds.")
]
AcceptReplay = Annotated[
    str,
    Parameter(help="Accept the result of a required replay, by the ID that its refusal printed."),
]
RunVersion = Annotated[
    str, Parameter(help="Content hash of the process version to run. Default: the active version.")
]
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

SHARED = CommonOptions()
PAGE = PageOptions()


def consent(**flags: bool) -> dict[str, bool]:
    """Return the flags that are set, because a site needs an opt-in for each one that is sent."""
    return {name: True for name, is_set in flags.items() if is_set}


def non_empty(**parameters: str | None) -> dict[str, str]:
    """Return the keyword arguments whose value is neither None nor an empty string."""
    return {name: text for name, text in parameters.items() if text}


def checked_filters(**filters: str | None) -> dict[str, str]:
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
                hint="pass a value, or omit the option",
                code=ExitCode.WRONG_USAGE,
            )
    return {name: text for name, text in filters.items() if text is not None}


def parse_duration_ms(text: str, option: str) -> int:
    """Parse a duration such as `30s` into milliseconds, or raise a usage `Failure`."""
    duration_ms = durations.milliseconds(text)
    if duration_ms is None:
        raise Failure(
            f"{option} {text} is not a valid duration",
            hint="use a value such as 500ms, 30s, 5m, 2h or 1d",
            code=ExitCode.WRONG_USAGE,
        )
    return duration_ms


def resolve_relative_time(text: str) -> str:
    """Convert a relative time such as `2h` to epoch milliseconds.

    Any other text is returned unchanged, for the gateway to validate.
    """
    ago_ms = durations.milliseconds(text)
    return text if ago_ms is None else str(max(1, time.time_ns() // 1_000_000 - ago_ms))


def parse_time_ms(text: str, option: str) -> int:
    """Parse `2h` (ago) or an ISO 8601 time with a time zone into epoch milliseconds."""
    resolved = resolve_relative_time(text)
    if resolved.isdecimal():
        return int(resolved)
    parsed: datetime | None = None
    with contextlib.suppress(ValueError):
        parsed = datetime.fromisoformat(resolved)
    if parsed is None or parsed.tzinfo is None:
        raise Failure(
            f"{option} {text} is not a valid time",
            hint=(
                "use a time with a time zone, such as 2026-01-31T12:00:00Z, or 2h for two hours ago"
            ),
            code=ExitCode.WRONG_USAGE,
        )
    return (parsed - datetime.fromtimestamp(0, UTC)) // timedelta(milliseconds=1)


def idempotency_key(key: str | None) -> str:
    """Validate the user's idempotency key, or generate one if none was given.

    An empty key is rejected, because it is probably an unset shell variable.
    """
    if key is None:
        return KEYS.generate()
    if not key:
        raise Failure(
            "--key is empty",
            why="without a key, a retry cannot be distinguished from a new request",
            hint="pass a key, or omit --key to have one generated and printed",
            code=ExitCode.WRONG_USAGE,
        )
    if not key.isascii():  # It is sent in an HTTP header.
        raise Failure(
            f"--key {key} contains invalid characters",
            hint="use visible ASCII characters without spaces",
            code=ExitCode.WRONG_USAGE,
        )
    return key


def confirm(question: str, *, assume_yes: bool) -> None:
    """Ask for confirmation unless `--yes` was given, and raise `Failure` if declined."""
    if assume_yes:
        return
    if not sys.stdin.isatty():
        raise Failure(
            f"{question} Cannot ask for confirmation because stdin is not a terminal",
            hint="add --yes to skip the confirmation",
            code=ExitCode.WRONG_USAGE,
        )
    print(f"{question} [y/N] ", end="", file=sys.stderr, flush=True)
    if sys.stdin.readline().strip().lower() not in {"y", "yes"}:
        raise Failure("cancelled; nothing was changed")
