"""Run a draft's whole transaction, and commit it or roll it back."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final, override

from molecule.component.contract import Reply
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import PerformRequest
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.types.field_types import FieldTypes
from molecule.worker.attempts.block_sender import BlockSender

_ROLLED_BACK: Final = "rolled_back"


@dataclass(slots=True)
class TransactionTrial(BlockSender):
    """Sends a block as an execution does, and keeps the replies of its steps."""

    rolls_back: bool = False
    replies: list[tuple[PerformRequest, Reply]] = field(default_factory=list)

    async def run(self, client: Any) -> Reply | Failure:
        """Return the outcome for the block's document. An intended rollback is a success."""
        self._documents = [self.block.document]
        # A pinned response answers one row, so the rows are not sent as batches.
        result = await self._transact(client, batches=False)
        if isinstance(result, Reply):
            return result
        return Reply() if result.code == _ROLLED_BACK else replace(result, row=None)

    @override
    async def _run(
        self, client: Any, indexes: Sequence[int], *, batches: bool
    ) -> list[tuple[Any, FieldTypes]]:
        results = await super()._run(client, indexes, batches=batches)
        if self.rolls_back:
            message = "the trial was rolled back"
            raise StepError(message, error_class=ErrorClass.PERMANENT, error_code=_ROLLED_BACK)
        return results

    @override
    async def _send(self, client: Any, item: PerformRequest) -> Reply | Failure:
        result = await super()._send(client, item)
        if isinstance(result, Reply):
            self.replies.append((item, result))
        return result
