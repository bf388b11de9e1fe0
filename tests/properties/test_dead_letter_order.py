"""Dead letters of one key keep their order, in whatever order they are resolved."""

import random
from typing import Any

from hypothesis import given, settings
from hypothesis import strategies as st

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants import state_checks
from molecule.cluster.state.command_outcome import Applied
from molecule.cluster.state.execution import Execution
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica

KEY = "plane"


class Story:
    """Executions of one key come, fail in part, and are mended in any order."""

    def __init__(self, rng: random.Random, limit: int) -> None:
        self.rng = rng
        self.limit = limit
        self.replica = Replica(nodes=1, slots=9)
        options: dict[str, Any] = {
            "keyed": True,
            "on_dead_letter": "hold_key",
            "concurrency_limit": limit,
        }
        self.replica.deploy("ledger", **options)
        self.open: list[tuple[str, str]] = []
        """Letters that nobody has settled, with the execution that left them."""
        self.place: dict[str, int] = {}
        """Where each execution stands: what is accepted instead of a letter, where that came."""
        self.count = 0

    def submits(self) -> None:
        self.place[self._accept()] = self.count

    def redrives(self) -> None:
        if not self.open:
            return
        letter, execution = self.open.pop(self.rng.randrange(len(self.open)))
        name = self._accept(redrive=wire.Redrive(letter=self._ref(letter, execution)))
        self.place[name] = self.place[execution]

    def discards(self) -> None:
        if self.open:
            letter, execution = self.open.pop(self.rng.randrange(len(self.open)))
            result = wire.DiscardLetter(letter=self._ref(letter, execution))
            assert isinstance(self.replica.say(discard_letter=result), Applied)

    def starts(self) -> None:
        """Nobody starts while a letter is open of one that stands before it.

        With a limit over one, those who might start beside that one still may.
        """
        ready = [one for one in self.replica.state.executions.values() if one.ready_serial]
        if ready:
            name = self.rng.choice(ready).id
            if self.limit == 1:
                assert all(self.place[former] >= self.place[name] for _, former in self.open)
            assert isinstance(self.replica.assign(name, "n1"), Applied)

    def held(self) -> list[Execution]:
        live = self.replica.state.executions.values()
        return [one for one in live if one.state is ExecutionState.ASSIGNED]

    def ends(self) -> None:
        held = self.held()
        if held:
            one = self.rng.choice(held)
            letters = [wire.DeadLetter(document="d")] * self.rng.choice((0, 0, 1, 2))
            state = self.rng.choice(("COMPLETED", "FAILED"))
            result = self.replica.end(one.id, one.token, state, dead_letters=letters)
            rows = result.changes.dead_letters
            self.open.extend((f"{row.index}.{row.number}", one.id) for row in rows)

    def _accept(self, **fields: wire.Redrive) -> str:
        self.count += 1
        name = f"e{self.count}"
        outcome = self.replica.submit(name, process="ledger", concurrency_key=KEY, **fields)
        assert isinstance(outcome, Applied), outcome
        return name

    def _ref(self, letter: str, execution: str) -> wire.LetterRef:
        return wire.LetterRef(
            id=letter,
            execution=execution,
            environment=ENVIRONMENT,
            process="ledger",
            concurrency_key=KEY,
            seen_index=self.replica.state.index,
        )


@settings(max_examples=100, deadline=None)
@given(seed=st.integers(0, 2**32), limit=st.integers(1, 3))
def test_no_execution_overtakes_an_open_dead_letter_and_all_finish(seed: int, limit: int) -> None:
    rng = random.Random(seed)
    story = Story(rng, limit)
    state = story.replica.state
    does = (story.submits, story.redrives, story.discards, story.starts, story.ends)
    for _ in range(60):
        rng.choices(does, weights=(3, 3, 1, 6, 6))[0]()
        assert state_checks.violations(state) == []
        assert len(story.held()) <= limit
    machine = story.replica.machine
    restored = StateMachine.restore(machine.rows(), index=state.index, term=1, rolling_hash=b"x")
    queues = {key: list(queue) for key, queue in state.key_queues.items()}
    assert {key: list(queue) for key, queue in restored.state.key_queues.items()} == queues
    while story.open or state.executions:
        before = state.index
        story.starts()
        story.ends()
        story.discards()
        assert state.index > before, "something waits for nothing"
    assert not state.key_holds
