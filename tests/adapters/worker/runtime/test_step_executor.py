"""Where the pure work of steps is done: on the loop, or in a thread beside it."""

import asyncio
import math
import threading
from collections.abc import Sequence
from itertools import count as counting
from types import SimpleNamespace

import pytest

from molecule.component.config import Config
from molecule.component.contract import CallContext, Emit, Reply, Request, StepContext
from molecule.component.registry import discover, operation, step
from molecule.component.spec import Per, Spec
from molecule.engine.protocol.instructions import PrepareRequests, RunStep
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.naming.ids import DocumentId
from molecule.worker.steps import step_executor as tried
from molecule.worker.steps.step_executor import StepExecutor
from tests.components.builders import a_context, a_document, a_step


class Where:
    """Tells the thread it runs in."""

    def __init__(self, config: Config) -> None:
        del config

    def process(self, document: Document, context: StepContext) -> Emit:
        del context
        return Emit(None, document.with_value(threading.current_thread().name))


class WhereTogether:
    """The same for a list."""

    def __init__(self, config: Config) -> None:
        del config

    def process_list(self, documents: Sequence[Document], context: StepContext) -> list[Emit]:
        del context
        name = threading.current_thread().name
        return [Emit(None, document.with_value(name)) for document in documents]


class WhereAsked:
    """An operation that tells it as its target."""

    effect = Effect.PURE
    default_output = "keep"

    def __init__(self, config: Config) -> None:
        del config

    def prepare(self, document: Document, context: StepContext) -> Request:
        del document, context
        return Request(threading.current_thread().name, None)

    async def perform(self, client: object, request: Request, call: CallContext) -> Reply:
        del client, request, call
        return Reply()


def a_run(build: type, per: Per, count: int, value: object = 1) -> RunStep:
    registry = discover(("molecule.triggers",), extensions=False)
    registry.add(step("where", Spec("Tell the thread.", per=per))(type("Here", (build,), {})))
    documents = tuple(Document(DocumentId(str(place)), value) for place in range(count))
    contexts = (a_context(),) * (1 if per == "list" else count)
    return RunStep(1, a_step("{type: where}", registry), documents, contexts)


async def places(processing: StepExecutor, instruction: RunStep) -> list[bool]:
    """For each document, whether its step ran on the loop."""
    outcomes = await processing.run_step(instruction)
    emitted = [emit for outcome in outcomes if isinstance(outcome, tuple) for emit in outcome]
    assert [emit.document.id for emit in emitted] == [one.id for one in instruction.documents]
    return [emit.document.value == threading.current_thread().name for emit in emitted]


@pytest.mark.parametrize("count", [3, 200])
async def test_a_step_that_turns_out_to_be_slow_takes_the_loop_with_one_document(
    count: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tried, "_SLOW_S", 0)
    monkeypatch.setattr(tried, "_was_only_preempted", lambda **_: False)
    processing = StepExecutor()
    try:
        assert await places(processing, a_run(Where, "document", count)) == [True] + [False] * (
            count - 1
        )
    finally:
        processing.close()


@pytest.mark.parametrize(
    ("cpu_s", "blocks", "stays_on_loop"), [(0.0, 0, True), (1.0, 0, False), (0.0, 1, False)]
)
async def test_a_step_that_only_waited_for_a_cpu_stays_on_the_loop(
    cpu_s: float, blocks: int, stays_on_loop: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    usages = (
        SimpleNamespace(ru_utime=cpu_s * at, ru_stime=0.0, ru_nvcsw=blocks * at)
        for at in counting()
    )
    monkeypatch.setattr(tried, "time", SimpleNamespace(perf_counter=counting().__next__))
    monkeypatch.setattr(
        tried, "resource", SimpleNamespace(RUSAGE_THREAD=1, getrusage=lambda _: next(usages))
    )
    instruction, processing = a_run(Where, "document", 1), StepExecutor()
    try:
        assert await places(processing, instruction) == [True]
        assert await places(processing, instruction) == [stays_on_loop]
    finally:
        processing.close()


@pytest.mark.parametrize("is_quick", [True, False])
async def test_a_step_for_lists_takes_the_loop_once_it_has_shown_to_be_quick(
    is_quick: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tried, "_QUICK_S", math.inf if is_quick else 0)
    instruction = a_run(WhereTogether, "list", 3)
    processing = StepExecutor()
    try:
        assert await places(processing, instruction) == [False] * 3
        assert await places(processing, instruction) == [is_quick] * 3
    finally:
        processing.close()


@pytest.mark.parametrize(
    ("value", "on_loop"),
    [
        (b"id;name\n" * 100, True),
        (b"id;name\n" * 100_000, False),
        ({"lines": [1] * 100, "more": {}}, True),
        ({"order": 7, "lines": [1] * 100_000}, False),
    ],
)
async def test_a_large_document_never_takes_the_loop(value: object, on_loop: bool) -> None:
    processing = StepExecutor()
    try:
        assert await places(processing, a_run(Where, "document", 1, value)) == [on_loop]
    finally:
        processing.close()


@pytest.mark.parametrize(("count", "on_loop"), [(2, True), (1_000, False)])
async def test_a_long_list_for_an_operation_never_takes_the_loop(count: int, on_loop: bool) -> None:
    registry = discover(("molecule.triggers",), extensions=False)
    spec = Spec("Tell the thread.", effect=None, inside="cluster", per="list")
    registry.add(operation("where", spec)(type("Here", (WhereAsked,), {})))
    made = a_step("{type: where}", registry)
    processing = StepExecutor()
    try:
        asked = PrepareRequests(1, made, (a_document([1] * count),), (a_context(),))
        (request,) = await processing.prepare(asked)
    finally:
        processing.close()
    assert isinstance(request, Request)
    assert (request.target == threading.current_thread().name) is on_loop


async def test_slow_steps_of_one_type_hold_up_no_other_type() -> None:
    over = threading.Event()

    class Waiting(Where):
        def process(self, document: Document, context: StepContext) -> Emit:
            over.wait()
            return super().process(document, context)

    registry = discover(("molecule.triggers",), extensions=False)
    registry.add(step("long", Spec("Wait.", slow=True))(Waiting))
    registry.add(step("short", Spec("Tell the thread.", slow=True))(Where))
    long, short = (
        RunStep(1, a_step(f"{{type: {type_}}}", registry), (a_document(1),), (a_context(),))
        for type_ in ("long", "short")
    )
    processing = StepExecutor()
    waiting = [asyncio.ensure_future(processing.run_step(long)) for _ in range(5)]
    await asyncio.sleep(0)
    try:
        async with asyncio.timeout(30):
            await processing.run_step(short)
        assert not any(one.done() for one in waiting)
    finally:
        over.set()
        await asyncio.gather(*waiting)
        processing.close()


@pytest.mark.parametrize("slow", [True, False])
async def test_a_step_that_is_declared_slow_never_runs_on_the_loop(slow: bool) -> None:
    registry = discover(("molecule.triggers",), extensions=False)
    registry.add(step("where", Spec("Tell the thread.", slow=slow))(type("Here", (Where,), {})))
    instruction = RunStep(1, a_step("{type: where}", registry), (a_document(1),), (a_context(),))
    processing = StepExecutor()
    try:
        (outcome,) = await processing.run_step(instruction)
    finally:
        processing.close()
    assert isinstance(outcome, tuple)
    is_here = outcome[0].document.value == threading.current_thread().name
    assert is_here is not slow
