"""Wait for the executions that a repair has started, and report whether their records arrived."""

import time
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Final

from molecule.cli.client import output
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.failures import ExitCode
from molecule.cli.client.polling import pause
from molecule.client import routes
from molecule.model.runtime.bulk_actions import RepairResult

if TYPE_CHECKING:
    from molecule.model.responses.bulk_actions import BulkItem

_POLL_INTERVAL_S: Final = 0.2
_PATIENCE_S: Final = 30.0
"""How long a command waits while no repair runs, as during an outage or an approval."""
_LISTED_MAX: Final = 20
_WORDING: Final = {
    RepairResult.FAILED_AGAIN: "failed again",
    RepairResult.ERROR_CAUGHT: "had an error that the process has handled",
    RepairResult.WAITING: "has not arrived yet",
}


def follow(cluster: ClusterClient, bulk_actions: Iterable[str]) -> dict[str, int]:
    """Print the items that have not arrived, and return the number of items with each result."""
    counts, listed = Counter[str](), 0
    for name in bulk_actions:
        for item in _settled_items(cluster, name):
            if result := item.get("result"):
                counts[result] += 1
            if result in _WORDING and (listed := listed + 1) <= _LISTED_MAX:
                subject, wording = (
                    item.get("record") or item["item"],
                    _WORDING[RepairResult(result)],
                )
                output.print_status(f"{subject} {wording}; see: molecule why {item['execution']}")
        if listed > _LISTED_MAX:
            output.print_status(f"for the others, see: molecule bulk items {name}")
    return {result.value: counts[result] for result in RepairResult if counts[result]}


def exit_code(counts: Mapping[str, int]) -> ExitCode:
    """Return the status of a command whose repairs have these results."""
    if RepairResult.FAILED_AGAIN in counts:
        return ExitCode.FAILED
    return ExitCode.OUTCOME_UNKNOWN if RepairResult.WAITING in counts else ExitCode.DONE


def _settled_items(cluster: ClusterClient, name: str) -> "Iterator[BulkItem]":
    query: dict[str, str] = {}
    running_at_s = time.monotonic()
    while True:
        call = routes.LIST_BULK_ITEMS.request(f"list the items of {name}", name, query=query)
        page = cluster.request(call).value
        results = {item.get("result") for item in page["items"]}
        if RepairResult.RUNNING in results:
            running_at_s = time.monotonic()
        is_patient = time.monotonic() < running_at_s + _PATIENCE_S
        if RepairResult.RUNNING in results or (RepairResult.WAITING in results and is_patient):
            pause(_POLL_INTERVAL_S)
            continue
        yield from page["items"]
        if not page["next"]:
            return
        query = {"cursor": page["next"]}
