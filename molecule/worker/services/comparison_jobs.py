"""Run comparisons of replicated tables in the background, for as long as a caller polls them.

A comparison may take hours, which no request to a worker may. It changes nothing, so it is not
recorded in the cluster and ends with its worker.
"""

import asyncio
from collections.abc import AsyncIterator, Callable
from typing import TYPE_CHECKING, Final

import orjson
import structlog

from molecule.engine.protocol.failures import escape_invalid
from molecule.model import error_text
from molecule.model.errors import Conflict, MoleculeError
from molecule.support.concurrency.polled_jobs import PolledJobs
from molecule.telemetry import logs
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.runtime.process_cache import ProcessCache

if TYPE_CHECKING:
    from molecule.model.responses.data_movement.replications import ComparedTable, ComparisonShape

_log = structlog.get_logger()

Compare = Callable[[ProcessCache, w.TestConnection], AsyncIterator["ComparedTable"]]

_RUNNING_MAX: Final = 4


def _load_comparison() -> Compare:
    from molecule.worker.services.replication import comparisons

    return comparisons.compare


class ComparisonJobs:
    """The comparisons of one worker."""

    def __init__(
        self,
        packages: ProcessCache,
        *,
        load: Callable[[], Compare] = _load_comparison,
        wait_s: float = 2.0,
        keep_s: float = 60.0,
    ) -> None:
        self._packages, self._load = packages, load
        self._jobs: PolledJobs[ComparisonShape] = PolledJobs(wait_s=wait_s, keep_s=keep_s)

    async def answer(self, order: w.TestConnection, group: asyncio.TaskGroup) -> w.ConnectionTested:
        """Start or find a comparison, wait briefly for its end, and return its results so far."""
        key = (order.environment, order.process, order.comparison.id)
        if key not in self._jobs:
            if refusal := self._refusal(order):
                return w.ConnectionTested(code=Conflict.code, error=refusal)
            view: ComparisonShape = {
                "id": key[2],
                "finished": False,
                "matches": False,
                "tables": [],
                "skipped_tables": [],
                "error": "",
            }
            self._jobs.add(key, view, group.create_task(self._run(order, view)))
        return w.ConnectionTested(compared=orjson.dumps(await self._jobs.poll(key)))

    def close(self) -> None:
        """Cancel all comparisons."""
        self._jobs.close()

    def _refusal(self, order: w.TestConnection) -> str:
        if not order.comparison.tables:
            return "the comparison has expired, or its worker was replaced; start it again"
        if self._jobs.running >= _RUNNING_MAX:
            return f"{_RUNNING_MAX} comparisons are already running; wait for one to finish"
        return ""

    async def _run(self, order: w.TestConnection, view: "ComparisonShape") -> None:
        redact = self._packages.credentials.redact
        try:
            compare = await asyncio.to_thread(self._load)
            async for table in compare(self._packages, order):
                table["error"] = redact(order.environment, escape_invalid(table["error"]))
                view["tables"].append(table)
        except Exception as error:  # noqa: BLE001 - the caller receives the error
            _log.warning(
                "comparison_failed", process=order.process, exc_info=logs.if_unexpected(error)
            )
            text = error.message if isinstance(error, MoleculeError) else error_text.describe(error)
            view["error"] = redact(order.environment, escape_invalid(text))
        else:
            view["matches"] = all(table["result"] == "match" for table in view["tables"])
        view["finished"] = True
