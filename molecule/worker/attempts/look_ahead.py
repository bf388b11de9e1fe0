"""Show a repeated write the rest of its list, so that it does not undo a later, written row."""

from dataclasses import replace
from typing import Any, Final
from weakref import WeakKeyDictionary

from molecule.component.contract import LaterRows, Reply
from molecule.component.look_ahead import LookAheadOperation
from molecule.engine.protocol.instructions import PerformRequest, RemainingList
from molecule.worker.steps.long_lists import LongLists

_UNCHECKED: Final = (
    "warning: this attempt wrote a missing row, and skipped the written rows of a later "
    "iteration; if they share a key, the table has the older values, so send the later row again"
)


class LookAhead:
    """The results of one attempt, which reads each list once."""

    def __init__(self, lists: LongLists) -> None:
        self._lists = lists
        self._results = WeakKeyDictionary[RemainingList, LaterRows]()
        self._first_written: dict[str, RemainingList] = {}
        """The first list of each step in which this attempt has written a row."""

    async def later_rows(self, item: PerformRequest, client: Any) -> LaterRows | None:
        """Return `CallContext.later_rows`. Raises `StepError`."""
        if (remaining := item.remaining) is None:
            return None
        if remaining not in self._results and (write := remaining.describe()):
            operation: LookAheadOperation = item.step.component
            parts, timeout_s = self._lists.list_parts(item, write), item.timeout_ms / 1_000
            later = await operation.find_later_rows(client, parts, timeout_s)
            self._results[remaining] = replace(later, is_complete=remaining.is_only_list)
        return self._results.get(remaining)

    def with_warning(self, item: PerformRequest, reply: Reply) -> Reply:
        """Warn if a reply has skipped rows that the step's earlier writes could not see."""
        remaining, receipt = item.remaining, reply.receipt
        if remaining is None or receipt is None:
            return reply
        if receipt.already_written < receipt.sent:
            self._first_written.setdefault(item.step.path, remaining)
        is_later_list = self._first_written.get(item.step.path, remaining) is not remaining
        if receipt.already_written and is_later_list:
            return replace(reply, detail="; ".join(filter(None, (reply.detail, _UNCHECKED))))
        return reply
