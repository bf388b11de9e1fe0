"""Build the submission for a retry: a finished execution's input, with the same effect keys.

Invariant: a retry names the first execution of its chain as its origin, so a target system that
honours effect keys applies each effect once. Such a target would not repeat an effect that has been
compensated, so an execution that ran a compensation cannot be retried.
"""

from collections.abc import Iterable

from molecule.cluster.rules.data import key_sets
from molecule.cluster.rules.executions import concurrent_retries
from molecule.cluster.rules.executions.data_loss_window import LONG_AGO_MS
from molecule.cluster.state.command_outcome import Rejected
from molecule.model.effect import COMPENSATION_PREFIX
from molecule.model.errors import Conflict, InvalidInput, NotFound, Purged, WrongState
from molecule.model.naming import part_ids
from molecule.model.operations.executions import GET_EXECUTION, GET_TIMELINE
from molecule.model.runtime import version_traits
from molecule.model.runtime.execution_states import TERMINAL
from molecule.model.runtime.failed_steps import RESUME_SLOT
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.operation_handlers import View
from molecule.node.queries.executions.past_effects import read_past_effects
from molecule.node.queries.router import QueryRouter
from molecule.node.replication import rejections
from molecule.storage.state_store import StateStore
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d


class RetryBuilder:
    """Builds retry requests from finished executions."""

    def __init__(self, *, reads: QueryRouter, store: StateStore, payloads: PayloadStore) -> None:
        self._reads = reads
        self._store = store
        self._payloads = payloads

    async def build_request(
        self,
        request: d.SubmitRequest,
        *,
        is_known: bool = False,
        has_new_keys: bool = False,
        is_resume: bool = False,
    ) -> d.SubmitRequest:
        """Return the request, completed with the input and settings of the execution it retries.

        The retry runs on the active version unless the request names another. Raises `WrongState`
        if the original has not finished, and `NotFound` if it or its input was purged.

        `is_known` means that the idempotency key was already accepted. The request then only
        fetches the first response, so compensations do not block it. Neither do they with
        `has_new_keys`, which means that the caller gives the documents new ids.
        """
        parent = part_ids.parent_of(request.retry_of)
        if parent is not None:
            raise InvalidInput(
                f"{request.retry_of} is a child execution: retry its parent {parent}, which "
                "retries all its children"
            )
        original = await self._reads.read(GET_EXECUTION, request.retry_of, {})
        if original["state"] not in {state.value for state in TERMINAL}:
            raise WrongState(
                f"execution {request.retry_of} is {original['state']}, and only a finished "
                "execution can be retried; release, resolve or cancel it",
                state=original["state"],
            )
        version = None
        if not is_known:
            version = self._reads.state().versions.get((original["process"], original["version"]))
            # Check this first, because an unfinished retry may still add to the timelines.
            other = concurrent_retries.undoing_retry(self._reads.state(), original["origin"], None)
            if other is not None:
                rejection = Rejected("retry_unfinished", {"execution": other.id})
                raise rejections.rejection_error(rejection)
        may_undo = version is not None and version_traits.UNDOES in version.traits
        # Another retry of the same origin may have compensated effects that this one would skip.
        chain = dict.fromkeys(() if has_new_keys else (request.retry_of, original["origin"]))
        compensated = ", ".join(
            dict.fromkeys(
                [
                    step
                    for execution in chain
                    for step in await self._compensated_steps(execution, may_undo=may_undo)
                ]
            )
        )
        if compensated and not is_known:
            raise Conflict(
                f"execution {request.retry_of}, or another attempt with the same origin, "
                f"compensated these steps (undo): {compensated}. A retry sends the same effect "
                "keys, so a target that honours them would report success without doing "
                "anything: submit the input as a new execution",
                steps=compensated,
            )
        if original.get("input_erased") and not (is_known or has_new_keys or is_resume):
            raise Conflict(
                f"a person's records were erased from the input of {request.retry_of}, so the "
                "other records could get each other's effect keys. To send them all again: "
                f"molecule execution retry {request.retry_of} --repeat"
            )
        if version is not None and not (has_new_keys or is_resume):
            await self._check_load(original, version.traits)
        row = await self._store.payload(request.retry_of, "input")
        if row is None:
            raise NotFound(f"the input of {request.retry_of} is no longer stored")
        content = await self._payloads.read_row(row)
        filled = d.SubmitRequest()
        filled.CopyFrom(request)
        filled.process = original["process"]
        filled.environment = original["environment"]
        for submission in filled.submissions:
            submission.input = content
            submission.origin = original["origin"]
            if original.get("assume"):
                submission.came_at_ms = LONG_AGO_MS
            if compensated:
                # Prevents a new run if the idempotency key has just expired.
                submission.expires_at_ms = 1
            if original.get("begins_at"):
                submission.begins_at = original["begins_at"]
                submission.concurrency_key = original["concurrency_key"]
                submission.track.update(original["track"])
        return filled

    async def _check_load(self, original: View, traits: tuple[str, ...]) -> None:
        """Raise `Conflict` if reading a load's source again could repeat or lose rows."""
        once = _steps_with(traits, version_traits.ONCE_IN_LOAD)
        keyed = _steps_with(traits, version_traits.NEEDS_READS)
        if original.get("begins_at") or not (once or keyed):
            return
        attempts = await self._reads.executions.retries.attempts(original)
        past = await read_past_effects(self._reads.read, attempts.every)
        if not past.is_load(traits):
            return
        if past.is_complete:
            once &= past.once.keys()
            keyed &= {*past.ran, *(step for _, step in past.stopped)}
        if once:
            steps, problem = once, "may have had an effect, and must not happen twice"
        elif keyed and not key_sets.has_all_reads(self._reads.state(), original["origin"]):
            steps, problem = keyed, "may have delivered rows, of which no record is left"
        else:
            return
        names, execution = ", ".join(sorted(steps)), original["id"]
        advice = f"To send all rows again: molecule execution retry {execution} --repeat"
        if await self._has_resume_point(execution):
            advice += f". To continue with the rows it read: molecule execution resume {execution}"
        raise Conflict(
            f"a retry of {execution} would read its source again, but these steps {problem}: "
            f"{names}. {advice}",
            steps=names,
        )

    async def _has_resume_point(self, execution: str) -> bool:
        row = await self._store.payload(execution, RESUME_SLOT)
        if row is None:
            return False
        return not c.ResumePoint.FromString(await self._payloads.read_row(row)).refusal

    async def _compensated_steps(self, execution: str, *, may_undo: bool) -> Iterable[str]:
        """Return the steps that were compensated, according to the retained timeline.

        With `may_undo`, raises `Conflict` if the timeline was purged.
        """
        steps: dict[str, None] = {}
        cursor: str | None = ""
        while cursor is not None:
            try:
                page = await self._reads.read(GET_TIMELINE, execution, {"cursor": cursor})
            except (Purged, NotFound):
                if may_undo:
                    raise Conflict(
                        f"the timeline of {execution} was purged, so it is unknown whether its "
                        "effects were undone: submit the input as a new execution"
                    ) from None
                break
            for line in page["items"]:
                if line["kind"] == "taken_back":
                    steps[line["facts"]["step"]] = None
                first_line = str(line["facts"].get("detail", "")).partition("\n")[0]
                if first_line.startswith(COMPENSATION_PREFIX):
                    steps[first_line.removeprefix(COMPENSATION_PREFIX)] = None
            cursor = page["next"]
        return steps


def _steps_with(traits: Iterable[str], prefix: str) -> set[str]:
    return {trait.removeprefix(prefix) for trait in traits if trait.startswith(prefix)}
