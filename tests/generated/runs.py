"""Run a case through one history: undisturbed, with crashes, or with an outage and a resume."""

import copy
from dataclasses import dataclass, replace

from molecule.config import Limits
from molecule.engine.protocol.events import RequestFailed, RequestPerformed
from molecule.engine.protocol.failures import Failure
from molecule.model.effect import Blame, ErrorClass
from molecule.worker.steps.in_memory import result_of
from tests.fakes.batched_execution import BatchedExecution
from tests.fakes.executions import documents
from tests.fakes.keyed_execution import KeyedExecution
from tests.fakes.target import Target
from tests.generated.cases import TYPES
from tests.unit.cluster.builders import Replica

_LIMITS = Limits()
_EAGER_LIMITS = Limits(work_per_checkpoint_ms_max=0, effects_per_checkpoint_max=2)
_OUTAGE = "outage"


class NotResumable(Exception):
    """The engine has refused to resume the execution."""


@dataclass(frozen=True)
class History:
    """The batch size of a run, and what happens to it."""

    size: int
    checkpoints_often: bool = False
    crashes: tuple = ()
    resolves_late: bool = False
    """Whether in-doubt effects are resolved only after all other documents have finished."""
    outage: tuple = ()
    """The step whose target is down until a resume, and the requests that it accepts first."""

    def __str__(self):
        return ", ".join(f"{name} {value}" for name, value in vars(self).items() if value)


class _Run(BatchedExecution):
    def play(self, history):
        """Run to the end, with an operator who resolves effects truthfully and resumes."""
        self.points, self._history, self._performed = 0, history, set()
        self._down, self._requests_left = history.outage or ("", 0)
        self.crash = self._is_crash_point
        while True:
            finish = self.run(attempts_max=2_000)
            if finish.state == "IN_DOUBT":
                self._resolve()
            elif self._down and finish.failure and finish.failure.code == _OUTAGE:
                self._resume(finish)
            else:
                return finish

    def facts(self):
        return replace(super().facts(), keeps_resume_point=bool(self._down))

    def _is_crash_point(self, *_):
        self.points += 1
        return self.points in self._history.crashes

    def _resolve(self):
        for key in self.kept.intents:
            self.answer(key, "done" if key in self._performed else "not_done")

    def _resume(self, finish):
        checkpoint, self._down = finish.resume_point.checkpoint, ""
        if checkpoint is None:
            raise NotResumable
        self.kept.position = checkpoint.position
        self.kept.blobs.update({blob.digest: blob.content for blob in checkpoint.blobs})

    def _finish(self, item):
        if item.resume_point and (checkpoint := item.resume_point.checkpoint):
            result_of(self.lists.store.upload(self.lists.store.pending(checkpoint.refers_to)))
        return super()._finish(item)

    def _started(self):
        if not self._history.resolves_late:
            self._resolve()
        return super()._started()

    def _perform(self, item, at_ms):
        if item.step.id == self._down:
            self._requests_left -= 1
            if self._requests_left < 0:
                failure = Failure(ErrorClass.PERMANENT, _OUTAGE, "it is down", blame=Blame.TARGET)
                return RequestFailed(item.call, at_ms, 10, failure, False)
        event = super()._perform(item, at_ms)
        if isinstance(event, RequestPerformed):
            self._performed.add(item.effect_key)
        return event


class _Replica(Replica):
    def end(self, name, token, state="COMPLETED", **fields):
        """End an attempt. A wait is over at once, because no leader would end it."""
        return super().end(name, token, "PENDING" if state == "WAITING" else state, **fields)


class _KeyedRun(_Run, KeyedExecution):
    def __init__(self, *arguments, **options):
        super().__init__(_Replica(), "e1", *arguments, **options)
        self.replica.stored = self.documents.contents

    def facts(self):
        return replace(super().facts(), has_key_sets=True)


def uses_cluster(process):
    return any(step.spec.inside == "cluster" for step in process.definition.all_steps())


def play(process, case, history):
    """Return the finished execution. Raises `NotResumable`."""
    rows = copy.deepcopy(case.rows)
    run = (_KeyedRun if uses_cluster(process) else _Run)(
        process,
        documents({})
        if case.is_read
        else tuple(replace(one, types=TYPES) for one in documents(*rows)),
        target=Target(rows=rows, types=TYPES),
        batch_rows=history.size,
        seed=case.seed,
        limits=_EAGER_LIMITS if history.checkpoints_often else _LIMITS,
    )
    run.play(history)
    return run
