"""Executions with a distributed `foreach`, whose children run in a real state machine."""

import random
from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from molecule.definition.resources.build_results import RunnableProcess
from molecule.engine.protocol.events import Started
from molecule.engine.protocol.instructions import Finish
from molecule.engine.state.run_state import ExecutionFacts
from molecule.model.codec import payload
from molecule.model.document import Document, DocumentRef
from molecule.model.naming import part_ids
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as c
from tests.fakes.dispatching_execution import DispatchingExecution, PayloadReplica


class DistributedExecution(DispatchingExecution):
    """An execution that runs its children to completion, in random order, while it waits.

    `crash` counts the crash points of the parent and all children together.
    """

    def __init__(
        self,
        replica: PayloadReplica,
        process: RunnableProcess,
        given: tuple[Document, ...],
        *,
        name: str = "e1",
        **options: Any,
    ) -> None:
        super().__init__(replica, name, process, given, **options)
        self.whole = part_ids.parent_of(name)
        self.parts: dict[str, DistributedExecution] = {}
        """Every child execution created so far."""
        self._order = random.Random(options.get("seed", 0))
        self._options = options

    def facts(self) -> ExecutionFacts:
        """Return the execution facts as a worker would build them."""
        facts, whole = super().facts(), self.whole
        step = self.replica.execution(self.name).begins_at
        return replace(
            facts, origin=whole or facts.origin, part_of=whole, part_step=step, spreads=not whole
        )

    async def to_payload(self, content: bytes, refers_to: Iterable[DocumentRef] = ()) -> c.Payload:
        """Wrap bytes in an inline payload."""
        refs = [c.DocumentRef(digest=one.digest, size_bytes=one.size_bytes) for one in refers_to]
        return c.Payload(inline=content, refers_to=refs)

    def _started(self) -> Started:
        execution, epoch = self.replica.execution(self.name), self.replica.state.epoch
        if execution.state is ExecutionState.WAITING and execution.progress is not None:
            self.replica.at_ms = max(self.replica.at_ms, execution.wait_until_ms)
            self.replica.say(
                release_execution=c.ReleaseExecution(
                    epoch=epoch, execution=self.name, wait_number=execution.progress.wait_number
                )
            )
        return super()._started()

    def _wait(self, finish: Finish) -> bool:
        open_ = [
            name for name in self.replica.state.executions if part_ids.parent_of(name) == self.name
        ]
        if not open_:
            return super()._wait(finish) or self._is_woken()
        self.run_part(self._order.choice(open_))
        return self._is_woken() or self._wait(finish)

    def run_part(self, name: str) -> Finish:
        """Run a child execution until it finishes."""
        if name not in self.parts:
            content = self.replica.rows[name, "input"].inline
            given = payload.decode_documents(content or b"")
            options = {**self._options, "target": self.target}
            self.parts[name] = DistributedExecution(
                self.replica, self.process, given, name=name, **options
            )
        return self.parts[name].run()

    def _is_woken(self) -> bool:
        execution = self.replica.state.executions[ExecutionId(self.name)]
        return execution.state is ExecutionState.PENDING
