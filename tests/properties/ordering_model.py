"""The reference model of concurrency keys, overlap policies and pauses."""

from molecule.wire.v1 import commands_pb2 as wire
from tests.properties.model_records import KEEPS, LIMIT, PARKED, PASSES, Run, Straggler


class OrderingModel:
    """Decides which executions may start; a base class of `Model`."""

    def __init__(self) -> None:
        self.runs: list[Run] = []
        self.places = 0
        self.paused: set[str] = set()
        self.held: set[tuple[str, str]] = set()
        self.late: dict[str, Straggler] = {}

    def may_start(self, run: Run) -> bool:
        """PENDING, and among the first of its lock, in the order of acceptance."""
        if run.state != "PENDING":
            return False
        if not run.lock:
            return True
        # Only processes with a limit of one have held keys, so no other execution is ready.
        if (run.process, run.lock) in self.held:
            return False
        places = LIMIT[run.process] - self.places_taken(run.process, run.lock)
        return run in self.queue(run.process, run.lock)[: max(places, 0)]

    def places_taken(self, process: str, lock: str) -> int:
        """How many executions that have ended keep this lock."""
        return sum((one.run.process, one.run.lock) == (process, lock) for one in self.late.values())

    def queue(self, process: str, lock: str) -> list[Run]:
        """All that hold or want a lock, in order; what is parked may have let others pass."""
        found = [
            run
            for run in self.runs
            if run.live
            and (run.process, run.lock) == (process, lock)
            and not (process == PASSES and run.state in PARKED)
        ]
        return sorted(found, key=lambda run: run.place)

    def _set(self, run: Run, state: str) -> None:
        if run.process == PASSES and run.state in PARKED and state not in PARKED:
            run.place = self._place()
        run.state = state
        if not run.live and run.letters and run.process == KEEPS and run.lock:
            self.held.add((run.process, run.lock))

    def _place(self) -> int:
        self.places += 1
        return self.places

    def pause_process(self, said: wire.PauseProcess) -> bool:
        if said.paused:
            self.paused.add(said.process)
        else:
            self.paused.discard(said.process)
        return True

    def settle_key(self, said: wire.SettleKey) -> bool:
        if (said.process, said.concurrency_key) not in self.held:
            return False
        self.held.remove((said.process, said.concurrency_key))
        return True
