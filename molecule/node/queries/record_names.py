"""Look up the record that a failure concerns.

Invariant: a name is stored only with its document, so it is purged and erased with that.
"""

import re
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import Final

from molecule.cluster.rules.executions import dead_letter_resolution
from molecule.cluster.rules.executions.event_reruns import REDRIVE_KEY_PREFIX
from molecule.model.errors import MoleculeError
from molecule.model.runtime import execution_labels
from molecule.model.runtime.failures import error_details
from molecule.node.operation_handlers import View
from molecule.node.queries.next_steps import NextSteps
from molecule.storage.row_types import DeadLetterRow

_LATER_INPUT: Final = re.compile(r"[1-9][0-9]*(?:$|[.~])")


def of_dead_letter(row: DeadLetterRow) -> str:
    """Return the business key of a dead letter, or an empty string."""
    details = error_details.of_dead_letter(row.inline or b"", row.error_code)
    return details.get(error_details.RECORD_NAME, "")


def shares_keys(row: DeadLetterRow, execution: View) -> bool:
    """Return whether a dead letter is of the first input, whose business keys an execution has."""
    is_redrive = (execution.get("idempotency_key") or "").startswith(REDRIVE_KEY_PREFIX)
    is_later_input = _LATER_INPUT.match(row.document) is not None
    return is_redrive or bool(execution.get("begins_at")) or not is_later_input


@dataclass(frozen=True, slots=True)
class RecordNames:
    """Names the items of bulk actions."""

    execution: Callable[[str, Mapping[str, str]], Awaitable[View]]
    dead_letter: Callable[[str], Awaitable[DeadLetterRow]]
    next_steps: NextSteps

    async def of_item(self, name: str) -> str:
        """Return the business key of a dead letter or an execution, or an empty string."""
        try:
            if dead_letter_resolution.is_id(name):
                return of_dead_letter(await self.dead_letter(name))
            view = await self.execution(name, {})
            step, code = view.get("step") or "", view.get("error_code") or ""
            details = await self.next_steps.details(name, step, code)
            # A run whose records have failed one by one has no failed document of its own.
            is_summary = view.get("dead_letters") and error_details.RECORD_NAME not in details
            row = await self.next_steps.first_dead_letter(name) if is_summary else None
        except MoleculeError:
            return ""
        if row is not None and (record := of_dead_letter(row)):
            return record
        keys = error_details.record_name(execution_labels.label(view).items())
        # A cancelled execution has no failed document. Derived keys are digests, and name nothing.
        if not keys and (key := view.get("concurrency_key") or "")[:1].isalnum():
            keys = f"key {key}"
        return details.get(error_details.RECORD_NAME, keys) or await self._of_repaired(view)

    async def _of_repaired(self, view: View) -> str:
        """Return the record for which a repair was started, if it has no failed one of its own."""
        if (key := view.get("idempotency_key") or "").startswith(REDRIVE_KEY_PREFIX):
            letter = key.removeprefix(REDRIVE_KEY_PREFIX)
            return await self.of_item(letter) if dead_letter_resolution.is_id(letter) else ""
        origin = view.get("origin") or view["id"]
        # A part of the input need not hold the record at which the whole has failed.
        return "" if origin == view["id"] or view.get("begins_at") else await self.of_item(origin)
