"""Divide the result, the timeline and the counts of a shared run among its requests."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from molecule.component.contract import StepContext
from molecule.component.http_response import Answer
from molecule.config import Limits
from molecule.definition.process.model import StepNode
from molecule.definition.resources.build_results import RunnableProcess
from molecule.engine.protocol.instructions import Finish, StepNote
from molecule.engine.state.execution_variables import ExecutionVariables
from molecule.model.codec import payload
from molecule.model.document import Document, Stored
from molecule.model.naming.ids import DocumentId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as c
from molecule.worker.node_client.kernel_lease import Fenced
from molecule.worker.runtime import listener_api
from molecule.worker.sharing.shared_tally import Counts, SharedTally

_FIRST: Final = "0"
"""The id of a request that runs alone."""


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
            if len(self.answer.body) > limits.payload_inline_bytes_max:
                return False  # The group must fit in one log entry.
            end.answer.CopyFrom(listener_api.encode(self.answer))
        if api is not None and api.declares_responses:
            response, problem = api.respond(self.answer or [one.value for one in self.documents])
            self.response = response
            return not problem
        return True


def request_of(document: str) -> int:
    """Return the number of the request from which a document descends."""
    return int(document.partition(".")[0])


def id_alone(document: str) -> DocumentId:
    """Return the id that a document would have if its request ran alone."""
    _, dot, rest = document.partition(".")
    return DocumentId(_FIRST + dot + rest)


def _share(total: int, number: int, count: int) -> int:
    return total // count + (number < total % count)


class RequestOutcomes:
    """The `StepObserver` of a shared run, whose steps follow each other without any paths."""

    def __init__(self, count: int) -> None:
        self._count = count
        self._paths: list[str] = []
        self._counts: list[list[tuple[int, int, int]]] = []
        self._received: list[str] = []
        self._answers: dict[int, Answer] = {}
        self._lines: dict[int, dict[str, list[str]]] = {}
        self.results: list[Document] = []
        self.failed: set[int] = set()

    def step_started(
        self, _step: StepNode, documents: Iterable[Document], _variables: ExecutionVariables | None
    ) -> None:
        """Note the input of a step."""
        self._received = [one.id for one in documents]

    def step_completed(
        self, step: StepNode, documents: Iterable[Document], _variables: ExecutionVariables | None
    ) -> None:
        """Count the documents of each request. Raises `Fenced` for a long list."""
        self.results = list(documents)
        received, output, empty = ([0] * self._count for _ in range(3))
        sources = set[str]()
        for document in self.results:
            if isinstance(document.value, Stored):
                raise Fenced
            output[int(document.id.partition(".")[0])] += 1
            sources.update((document.id, document.id.rpartition(".")[0]))
        for name in self._received:
            number = int(name.partition(".")[0])
            received[number] += 1
            empty[number] += name not in sources
        self._paths.append(step.path)
        self._counts.append(list(zip(received, output, empty, strict=True)))

    def add_step_output(self, number: int, path: str, context: StepContext) -> None:
        """Keep what a step has responded or logged for one document of a request."""
        if context.answers:
            self._answers.setdefault(number, context.answers[0])
        if context.lines:
            self._lines.setdefault(number, {}).setdefault(path, []).extend(context.lines)

    def divide(
        self,
        finish: Finish,
        notes: Sequence[StepNote],
        sent: Sequence[c.SentTo],
        sanitize: Callable[[str], str],
    ) -> list[Outcome | None]:
        """Return the outcome of each request, or None for one that has failed."""
        documents: list[list[Document]] = [[] for _ in range(self._count)]
        for one in self.results:
            own = Document(id_alone(one.id), one.value, one.media_type, one.properties, one.types)
            documents[request_of(one.id)].append(own)
        by_path = {note.step: note for note in notes}
        each = list(zip(*self._counts, strict=True))
        tallies = SharedTally(finish.tally, self._paths, each, self.failed)
        ends: dict[Counts, c.EndAttempt] = {}
        outcomes: list[Outcome | None] = []
        for number, counts in enumerate(each):
            if number in self.failed:
                outcomes.append(None)
                continue
            # Most requests take the same way, and share the work of describing it.
            if (end := ends.get(counts)) is None:
                end = ends[counts] = self._end(counts, by_path)
            own_end = c.EndAttempt()
            own_end.CopyFrom(end)
            own_end.tally = tallies.of(number)
            for step in own_end.steps if number in self._lines else ():
                if lines := self._lines[number].get(step.step):
                    step.detail = sanitize("\n".join(lines))
            for one in sent:
                # Each request names the destination, and the totals stay those of the group.
                requests, size = (
                    _share(total, number, self._count) for total in (one.requests, one.sent_bytes)
                )
                own_end.sent_to.add(
                    host=one.host, port=one.port, requests=requests, sent_bytes=size
                )
            outcomes.append(Outcome(documents[number], self._answers.get(number), own_end))
        return outcomes

    def _end(self, counts: Counts, notes: dict[str, StepNote]) -> c.EndAttempt:
        end = c.EndAttempt(state=ExecutionState.COMPLETED.value)
        for path, (received, output, _) in zip(self._paths, counts, strict=True):
            if received and (note := notes.get(path)):
                end.steps.add(
                    step=path,
                    type=note.type,
                    started_at_ms=note.started_at_ms,
                    duration_us=note.duration_us,
                    documents_in=received,
                    documents_out=output,
                    # The step's own detail may quote other requests.
                    detail=f"shared by {self._count} requests",
                )
        return end
