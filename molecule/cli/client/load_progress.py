"""Show how many rows an execution has read, written and rejected, as text or as a live line."""

import shutil
import sys
from typing import TYPE_CHECKING, Self

from molecule.cli.client import doctor_finding, output
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.failures import Failure
from molecule.client import routes
from molecule.model.runtime.execution_states import ACTIVE

if TYPE_CHECKING:
    from molecule.model.responses.monitoring import RowCounts


def fetch(cluster: ClusterClient, execution: str) -> "RowCounts | None":
    """Return an execution's progress, or None if it has no long list or the cluster cannot tell."""
    try:
        response = cluster.request(routes.GET_PROGRESS.request(f"show {execution}", execution))
    except Failure:
        return None  # The command's own result matters more.
    return response.value.get("progress")


def describe_counts(progress: "RowCounts") -> str:
    """Format the totals, such as `200,000 read, 1,500 written, 3 rejected`."""
    read, written, rejected = progress["read"], progress["written"], progress["rejected"]
    left_out = f"{count:,} left out, " if (count := progress.get("left_out")) else ""
    return f"{read:,} read, {written:,} written, {left_out}{rejected:,} rejected"


def describe_pace(progress: "RowCounts") -> str:
    """Format the latest step and its speed, such as `store 40%, 9,000 rows/s, 12 s left`."""
    step, total = progress["step"], progress["total"]
    rate, left_ms = progress["rows_per_second"], progress["time_left_ms"]
    parts = (
        f"{step} {progress['done'] * 100 // total}%" if step and total else step,
        f"{rate:,.{0 if rate >= 10 else 1}f} rows/s" if rate else "",
        f"{doctor_finding.format_duration(max(left_ms, 1_000))} left" if left_ms else "",
    )
    return ", ".join(filter(None, parts))


def download_command(cluster: ClusterClient, execution: str) -> str:
    """Return the command that saves an execution's rejected rows."""
    site = f" --site {cluster.site}" if cluster.site else ""
    return f"molecule deadletter export {execution}{site} --file rejected.csv"


class LiveLine:
    """A line on standard error that is rewritten in place. Use it as a context manager.

    It prints and requests nothing unless a user is watching table output in a terminal.
    """

    def __init__(self, cluster: ClusterClient, form: output.OutputFormat) -> None:
        self._cluster = cluster
        self.is_enabled = form == "table" and sys.stderr.isatty() and sys.stdout.isatty()
        self._width = 0

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.clear()

    def update(self, execution: str) -> None:
        """Show the execution's current progress, if it has any."""
        if text := self._text(execution):
            # A line that wraps could not be overwritten.
            text = text[: shutil.get_terminal_size().columns - 1]
            print(f"\r{text:<{self._width}}", end="", file=sys.stderr, flush=True)
            self._width = len(text)

    def clear(self) -> None:
        """Erase the line, so that other output can take its place."""
        if self._width:
            print(f"\r{'':<{self._width}}\r", end="", file=sys.stderr, flush=True)
            self._width = 0

    def print_totals(self, execution: str, state: str) -> None:
        """Print the final counts of a load that is no longer active."""
        self.clear()
        if not self.is_enabled or state in ACTIVE:
            return
        if progress := fetch(self._cluster, execution):
            output.print_status(_describe(progress))
            if progress["rejected"]:
                command = download_command(self._cluster, execution)
                output.print_status(f"save the rejected rows with: {command}")

    def _text(self, execution: str) -> str:
        progress = fetch(self._cluster, execution) if self.is_enabled else None
        return output.escape_control_characters(_describe(progress)) if progress else ""


def _describe(progress: "RowCounts") -> str:
    return "; ".join(filter(None, (describe_counts(progress), describe_pace(progress))))
