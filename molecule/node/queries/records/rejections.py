"""Find the dead letters of a rejected record."""

from collections.abc import Callable
from dataclasses import replace
from typing import Final

from molecule.cluster.rules.executions import dead_letter_resolution
from molecule.cluster.state.cluster_state import ClusterState
from molecule.data.record_journal.outcomes import Event
from molecule.model.encoding.dead_letter_origin import decode_origin
from molecule.model.responses.data_movement.records import RecordDeadLetter, RecordJourney
from molecule.node.documents.dead_letter_reader import DeadLetterReader
from molecule.node.queries.records.journey_views import set_aside_view
from molecule.storage.row_types import DeadLetterQuery, DeadLetterRow

LISTED_MAX: Final = 10
_CLOCK_DIFFERENCE_MS: Final = 1_000


class Rejections:
    """Reads dead letters together with their present state."""

    def __init__(
        self, state: Callable[[], ClusterState], reader: DeadLetterReader, page_size: int
    ) -> None:
        self._state, self._reader, self._page_size = state, reader, page_size

    async def of_event(self, event: Event) -> list[RecordDeadLetter]:
        """Return the first dead letters of a rejection, unless they were purged."""
        wanted, letters = set(event.documents[:LISTED_MAX]), []
        every, at_ms = (
            DeadLetterQuery(execution=event.execution),
            event.at_ms - _CLOCK_DIFFERENCE_MS,
        )
        # A dead letter is committed soon after its event, so the search starts at that time.
        for query in (
            replace(every, from_ms=at_ms, oldest_first=True),
            replace(every, to_ms=at_ms),
        ):
            async for row in self._reader.of_documents(query, wanted, page_size=self._page_size):
                origin = decode_origin(row.step)
                if event.step in (origin.stood_at, origin.failed_at):
                    letters.append(self._view(row))
                    wanted.remove(row.document)
                if not wanted:
                    return letters
        return letters

    async def of_execution(self, execution: str) -> list[RecordDeadLetter]:
        """Return the latest dead letters of an execution."""
        limit = min(LISTED_MAX, self._page_size)
        page = await self._reader.page(DeadLetterQuery(execution=execution), limit=limit)
        return list(map(self._view, page.rows))

    async def of_trigger(self, name: str) -> RecordJourney | None:
        """Return the journey of a record that a trigger set aside, unless it was purged."""
        index, number = map(int, name.split("."))
        row = await self._reader.one(index, number)
        return set_aside_view(row, self._view(row)) if row else None

    def _view(self, row: DeadLetterRow) -> RecordDeadLetter:
        name = f"{row.log_index}.{row.position}"
        resolved = dead_letter_resolution.find_resolved(self._state(), name)
        redrive = resolved.execution if resolved else ""
        return {
            "id": name,
            "state": "redriven" if redrive else "discarded" if resolved else "open",
            "redriven_as": redrive,
            "error": row.error,
        }
