"""Model stragglers (finished executions that still hold their key) and generate commands."""

from typing import Any

from molecule.cluster.state.cluster_state import ClusterState
from molecule.wire.v1 import commands_pb2 as wire
from tests.properties.model_records import PARKED, PASSES, TERMINAL, Run, Straggler
from tests.properties.wait_model import WaitModel


class StragglerModel(WaitModel):
    """The reference model of stragglers; a base class of `Model`."""

    def _set(self, run: Run, state: str) -> None:
        lets_pass = run.process == PASSES and run.state in PARKED
        if run.live and state in TERMINAL and run.lock and not lets_pass:
            is_held = run.state == "ASSIGNED" and run.token_ended != run.token
            if is_held or self.settled(run) > self.time:
                node = run.node if is_held else ""
                self.late[run.name] = Straggler(run, node, self.settled(run))
        super()._set(run, state)

    def last_word(self, said: wire.EndAttempt) -> bool:
        """Apply a command from the owner of an execution that was ended from outside."""
        one = self.late.get(said.execution)
        if one is None or not one.node or one.run.token != said.token:
            return False
        if said.state in ("WAITING", "IN_DOUBT"):
            self.lost(one)
        else:
            del self.late[said.execution]
        if said.state == "PENDING":
            one.run.token_ended = said.token
        return said.state == "PENDING"

    def lost(self, one: Straggler) -> None:
        """The owner has stopped, but its requests may still be in flight."""
        one.node = ""
        if one.until <= self.time:
            del self.late[one.run.name]

    def release_key(self, said: wire.ReleaseKey) -> bool:
        one = self.late.get(said.execution)
        if said.epoch != self.epoch or one is None or one.run.token != said.token or one.node:
            return False
        if one.until > self.time:
            return False
        del self.late[said.execution]
        return True


def _one_of(state: ClusterState, number: int) -> tuple[str, int]:
    """A straggler with its token, or what may have been one."""
    found = sorted((late.execution, late.token) for late in state.stragglers.values())
    return found[number % len(found)] if found else (f"e{number}", number)


def final_acknowledgement(state: ClusterState, a: int, b: int, _c: int, _d: int) -> dict[str, Any]:
    """Send the owner's final acknowledgement for a finished execution."""
    name, token = _one_of(state, a)
    how = ("PENDING", "PENDING", "COMPLETED", "WAITING")[b % 4]
    return {"end_attempt": wire.EndAttempt(execution=name, token=token - (b > 10), state=how)}


def release_key(state: ClusterState, a: int, b: int, c: int, _d: int) -> dict[str, Any]:
    """Release a straggler's key as the leader, possibly too early."""
    name, token = _one_of(state, a)
    epoch = state.epoch - (c % 8 == 7)
    result = wire.ReleaseKey(epoch=epoch, execution=name, token=token - (b > 10))
    return {"release_key": result}
