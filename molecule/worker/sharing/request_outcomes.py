"""Divide the result and the timeline of a shared run among its requests."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

from molecule.component.contract import Receipt, StepContext
from molecule.component.http.http_response import Answer
from molecule.config import Limits
from molecule.definition.process.model import StepNode
from molecule.definition.resources.build_results import RunnableProcess
from molecule.engine.protocol.instructions import RunStep, StepNote
from molecule.engine.state.execution_variables import ExecutionVariables
from molecule.model.codec import payload
from molecule.model.document import Document, Stored
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as c
from molecule.worker.node_client.kernel_lease import Fenced
from molecule.worker.runtime import listener_api
from molecule.worker.sharing.document_ids import id_alone, request_of
from molecule.worker.sharing.shared_tally import Counts, SharedTally, StepCounts


@dataclass(slots=True)
class Outcome:
    """What a request would have produced alone."""

    documents: list[Document]
    answer: Answer | None
    end: c.EndAttempt
    response: Answer | None = None
    """The response that the listener declares."""

    def complete(self, process: RunnableProcess, limits: Limits) -> bool:
        """Add the result and the response to `end`. Return False if they need a run alone."""
        end, api = self.end, process.definition.trigger.api
        if self.documents:
            content = payload.encode_documents(self.documents)
            if len(content) > limits.payload_inline_bytes_max:
                return False
            end.result.inline, end.documents = content, len(self.documents)
        if self.answer is not None:
            end.answer.CopyFrom(listener_api.encode(self.answer))
        if end.ByteSize() > 2 * limits.payload_inline_bytes_max:
            return False  # The group must fit in one log entry.
        if api is not None and api.declares_responses:
            values = [one.value for one in self.documents]
            self.response, problem = api.respond(self.answer or values)
            return not problem
        return True


class RequestOutcomes:
    """The `StepObserver` of a shared run, in which no step runs more than once."""

    def __init__(self, count: int) -> None:
        self._count = count
        self._steps: dict[str, StepNode] = {}
        self._counts: list[list[StepCounts]] = []
        """For each completed step, the counts of each request."""
        self._received: dict[str, list[str]] = {}
        """The input of each step that has not completed."""
        self._selected: dict[str, Counter[int]] = {}
        self._receipts: dict[str, tuple[list[int], list[int]]] = {}
        """For each write, the accepted and the skipped records of each request."""
        self._answers: dict[int, Answer] = {}
        self._lines: dict[int, dict[str, list[str]]] = {}
        self.results: list[Document] = []
        self.failed: set[int] = set()

    def step_started(
        self,
        step: StepNode,
        documents: Iterable[Document],
        _variables: ExecutionVariables | None,
        /,
    ) -> None:
        """Note the input of a step."""
        self._received[step.path] = [one.id for one in documents]

    def step_completed(
        self,
        step: StepNode,
        documents: Iterable[Document],
        _variables: ExecutionVariables | None,
        /,
    ) -> None:
        """Count the documents of each request. Raises `Fenced` for a long list."""
        # The last step to complete is the outermost one.
        self.results = list(documents)
        received, output, empty = ([0] * self._count for _ in range(3))
        sources = set[str]()
        for document in self.results:
            if isinstance(document.value, Stored):
                raise Fenced
            output[request_of(document.id)] += 1
            sources.update((document.id, document.id.rpartition(".")[0]))
        for name in self._received.pop(step.path):
            received[number := request_of(name)] += 1
            empty[number] += name not in sources
        chosen = self._selected.get(step.path) or Counter[int]()
        selected = received if step.when is None else [chosen[n] for n in range(self._count)]
        self._steps[step.path] = step
        receipts = self._receipts.get(step.path) or ([0] * self._count,) * 2
        self._counts.append(list(map(StepCounts, received, output, empty, selected, *receipts)))

    def records_written(self, path: str, requests: Sequence[int], receipt: Receipt) -> None:
        """Count a write for the request of each record. Raises `Fenced` if that is unclear."""
        count = len(requests)
        left_out = range(count) if receipt.skipped == count else receipt.skipped_at
        if (receipt.accepted, receipt.skipped) != (count - len(left_out), len(left_out)):
            raise Fenced
        accepted, skipped = self._receipts.setdefault(path, ([0] * self._count, [0] * self._count))
        for at, number in enumerate(requests):
            (skipped if at in left_out else accepted)[number] += 1

    def step_ran(self, item: RunStep, *, has_output: bool) -> None:
        """Keep which documents a step has selected, and what it has responded or logged."""
        path = item.step.path
        if item.step.when is not None:
            self._selected.setdefault(path, Counter()).update(
                request_of(one.id) for one in item.documents
            )
        if has_output and len(item.contexts) != len(item.documents):
            raise Fenced
        for document, context in (
            zip(item.documents, item.contexts, strict=True) if has_output else ()
        ):
            self._add_output(request_of(document.id), path, context)

    def divide(
        self,
        tally: bytes,
        notes: Sequence[StepNote],
        sent: Sequence[c.SentTo],
        sanitize: Callable[[str], str],
        *,
        answers_not_found: bool,
    ) -> list[Outcome | None]:
        """Return the outcome of each request, or None for one that must run alone.

        With `answers_not_found`, that includes a request for which a step has found nothing,
        because the engine then chooses its response; see `not_found.py`.
        """
        if self._received or len(self._steps) != len(self._counts):
            return []
        documents: list[list[Document]] = [[] for _ in range(self._count)]
        for one in self.results:
            own = Document(id_alone(one.id), one.value, one.media_type, one.properties, one.types)
            documents[request_of(one.id)].append(own)
        each = list(zip(*self._counts, strict=True))
        if answers_not_found:
            self.failed.update(
                n
                for n, own in enumerate(each)
                if n not in self._answers and any(one.empty for one in own)
            )
        tallies, timelines = (
            SharedTally(tally, list(self._steps), each),
            dict[Counts, c.EndAttempt](),
        )
        outcomes: list[Outcome | None] = [None] * self._count
        for number, counts in enumerate(each):
            if number in self.failed:
                continue
            # Most requests take the same way, and share the work of describing it.
            if counts not in timelines:
                timelines[counts] = self._timeline(counts, notes)
                timelines[counts].tally = tallies.pack(counts)
            end = c.EndAttempt()
            end.CopyFrom(timelines[counts])
            for step in end.steps if number in self._lines else ():
                if lines := self._lines[number].get(step.step):
                    step.detail = sanitize("\n".join(lines))
            for target in sent:
                # Each request names the destination, and the totals stay those of the group.
                requests, size = (
                    self._share(target.requests, number),
                    self._share(target.sent_bytes, number),
                )
                end.sent_to.add(
                    host=target.host, port=target.port, requests=requests, sent_bytes=size
                )
            outcomes[number] = Outcome(documents[number], self._answers.get(number), end)
        return outcomes

    def _add_output(self, number: int, path: str, context: StepContext) -> None:
        if context.answers:
            self._answers.setdefault(number, context.answers[0])
        if context.lines:
            self._lines.setdefault(number, {}).setdefault(path, []).extend(context.lines)

    def _share(self, total: int, number: int) -> int:
        return total // self._count + (number < total % self._count)

    def _timeline(self, counts: Counts, notes: Sequence[StepNote]) -> c.EndAttempt:
        end, by_path = (
            c.EndAttempt(state=ExecutionState.COMPLETED.value),
            dict(zip(self._steps, counts, strict=True)),
        )
        for note in {one.step: one for one in notes}.values():
            received, output, _, selected, *_ = by_path[note.step]
            routes = bool(self._steps[note.step].paths)
            if selected:
                end.steps.add(
                    step=note.step,
                    type=note.type,
                    started_at_ms=note.started_at_ms,
                    duration_us=note.duration_us,
                    documents_in=selected,
                    documents_out=selected if routes else output - received + selected,
                    # The step's own detail may quote other requests.
                    detail=f"shared by {self._count} requests",
                )
        return end
