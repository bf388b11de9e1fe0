"""An execution whose owners may hand it back early, as on a draining node."""

from dataclasses import replace
from typing import Any

from molecule.engine.interpreter import Interpreter
from molecule.engine.protocol.instructions import Commit, Finish, Instruction, PerformRequest
from tests.fakes.executions import Crashed, Execution


class HandedBack(Execution):
    """The owner hands the execution back after the given events, gracefully or abruptly."""

    def __init__(self, *given: Any, leaves: set[int], **more: Any) -> None:
        super().__init__(*given, **more)
        self._leaves, self._handled = leaves, 0

    def attempt(self) -> Finish:
        """Run one attempt; raise `Crashed` if another owner must continue."""
        self.attempts += 1
        interpreter = Interpreter(self.process, self.facts(), self.limits)
        waiting: list[Instruction] = []
        event = self._started()
        self.is_lost = True  # unless it ends by itself
        while True:
            for instruction in interpreter.handle(event):
                if isinstance(instruction, Finish):
                    return self._finish(instruction)
                waiting.append(instruction)
            self._handled += 1
            if self._handled in self._leaves:
                return self._leave(interpreter, waiting)
            chosen = self.choose(waiting)
            waiting.remove(chosen)
            event = self._carry_out(chosen)  # type: ignore[assignment]

    def _leave(self, interpreter: Interpreter, waiting: list[Instruction]) -> Finish:
        under_way: list[Instruction] = [
            item for item in waiting if isinstance(item, Commit | PerformRequest)
        ]
        is_hasty = self._chance.random() < 0.5
        while under_way:
            item = self.choose(under_way)
            under_way.remove(item)
            if is_hasty:
                if self._chance.random() < 0.5:
                    self._event(item)  # the event happened, but this owner never sees it
                continue
            if isinstance(item, Commit) and item not in waiting:
                item = replace(item, intents=())
            for found in interpreter.handle(self._event(item)):
                if isinstance(found, Finish):
                    return self._finish(found)
                if isinstance(found, Commit) or self._is_announced(found):
                    under_way.append(found)
        for last in interpreter.pause():
            if isinstance(last, Finish):
                return self._finish(last)
            if isinstance(last, Commit):
                self._commit(replace(last, intents=()))
        raise Crashed

    def _is_announced(self, item: Instruction) -> bool:
        return isinstance(item, PerformRequest) and self.kept.intents.get(item.effect_key) == ""

    def _confirm(self, item: Commit | Finish) -> None:
        # An intent that the departing owner never recorded is unknown to the cluster.
        known = tuple(one for one in item.confirmations if one.effect_key in self.kept.intents)
        super()._confirm(replace(item, confirmations=known))
