"""A fake target system that records what it receives, and the operations that call it."""

import asyncio
from collections.abc import Coroutine
from dataclasses import dataclass, field, replace
from typing import Any

from molecule.component.batches.contract import refuse_rows
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import READS_MANY
from molecule.component.registry import Registry, discover, operation, trigger
from molecule.component.spec import Field, Spec
from molecule.component.triggering import TriggerContext
from molecule.component.writes import APPENDS, SENDS, Writes
from molecule.connectors.sql.bulk.tables import converted_values
from molecule.engine.protocol import failures
from molecule.engine.protocol.failures import Failure
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass, WriteKind
from molecule.model.errors import StepError


def now(work: Coroutine[Any, Any, Reply]) -> Reply | Failure:
    """Return the result of a coroutine that never suspends."""
    try:
        work.send(None)
    except StopIteration as done:
        reply: Reply = done.value
        return reply
    except StepError as error:
        return failures.from_error(error)
    raise AssertionError("the fake target does not wait")


@dataclass
class Target:
    """Records the requests it receives by effect key, and fails them as planned."""

    received: list[tuple[str, bytes]] = field(default_factory=list)
    reads: int = 0
    rows: list[Any] = field(default_factory=list)
    """The values that `target.source` reads."""
    types: dict[str, str] = field(default_factory=dict)
    failures: dict[str, list[tuple[ErrorClass, bool]]] = field(default_factory=dict)
    """Planned failures by step path, one per call: the error class and whether the effect
    happened.
    """

    after_ms: int = 0
    """The retry delay that each failure requests."""

    hold: asyncio.Event | None = None
    """If given, received requests are not answered until this event is set."""
    reached: asyncio.Event = field(default_factory=asyncio.Event)

    def keys(self) -> list[str]:
        """Return the effect keys in order of arrival."""
        return [key for key, _ in self.received]

    def step_counts(self) -> dict[str, int]:
        """Return how often the effect of each step was received."""
        counts: dict[str, int] = {}
        for key in self.keys():
            step = key.split("/", 1)[1].rsplit("/", 1)[0]
            counts[step] = counts.get(step, 0) + 1
        return counts

    def take(self, request: Request, call: CallContext) -> None:
        """Receive one request, or raise the next failure planned for its step."""
        step = call.effect_key.split("/", 1)[1].rsplit("/", 1)[0]
        planned = self.failures.get(step)
        if planned:
            error_class, happened = planned.pop(0)
            call.before_send()
            if happened:
                self.received.append((call.effect_key, payload.encode_value(request.body)))
            text = f"told to fail with {error_class}"
            raise StepError(text, error_class=error_class, retry_after_ms=self.after_ms)
        call.before_send()
        self.received.append((call.effect_key, payload.encode_value(request.body)))


class SendOperation:
    """The base of the operations that send a request. Subclasses set the effect type."""

    effect: Effect
    default_output = "keep"

    def __init__(self, config: Config) -> None:
        self._body = config.optional_expression("body")

    def prepare(self, document: Document, context: StepContext) -> Request:
        body = document.value
        if self._body is not None:
            body = self._body.value(document, context.names)
        return Request(f"target {context.step}", body)

    async def perform(self, client: Target, request: Request, call: CallContext) -> Reply:
        client.take(request, call)
        client.reached.set()
        if client.hold is not None:
            await client.hold.wait()
        return Reply(({"stored": True},), "taken")


_SPEC = Spec(
    summary="Send to the fake target.",
    fields={"body": Field.expression("What to send.", required=False)},
    effect=None,
    errors="As told.",
)


@operation("target.tell", _SPEC)
class Tell(SendOperation):
    effect = Effect.ONCE
    writes = SENDS


@operation("target.put", _SPEC)
class Put(SendOperation):
    effect = Effect.IDEMPOTENT
    writes = SENDS


@operation(
    "target.ask",
    Spec(
        summary="How often did the effect of a step arrive?",
        fields={"of": Field.text("The step's path.", required=False)},
        effect=None,
        errors="None.",
    ),
)
class Ask:
    effect = Effect.PURE
    default_output = "replace"

    def __init__(self, config: Config) -> None:
        self._of = config.optional_text("of") or ""

    def prepare(self, document: Document, context: StepContext) -> Request:
        # Inside a `repeat`, an effect key includes the iteration.
        around = context.names.execution.get("round")
        of_round = f"~{around}" if around else ""
        return Request("target", f"{self._of}/{document.id}{of_round}")

    async def perform(self, client: Target, request: Request, call: CallContext) -> Reply:
        call.before_send()
        count = sum(key.endswith(request.body) for key, _ in client.received)
        return Reply(({"count": count},))


@operation(
    "target.read",
    Spec(
        summary="Read something that is another each time.",
        fields={},
        effect=None,
        reads_outside=True,
        errors="None.",
    ),
)
class Read:
    effect = Effect.PURE
    default_output = "replace"

    def __init__(self, config: Config) -> None:
        del config

    def prepare(self, document: Document, context: StepContext) -> Request:
        del context
        return Request("target", document.value)

    async def perform(self, client: Target, request: Request, call: CallContext) -> Reply:
        call.before_send()
        client.reads += 1
        value: dict[str, Any] = {**request.body, "seen": client.reads}
        return Reply((value,))


@operation(
    "target.find",
    Spec(summary="Look for something that is not there.", effect=None, errors="None."),
)
class Find(Read):
    async def perform(self, client: Target, request: Request, call: CallContext) -> Reply:
        del request
        call.before_send()
        client.reads += 1
        return Reply()


@operation(
    "target.rows",
    Spec(
        summary="Read the items of an array as a list.",
        fields={"of": Field.expression("The array.")},
        effect=None,
        errors="None.",
    ),
)
class ReadRows(Read):
    def __init__(self, config: Config) -> None:
        self._of = config.expression("of")

    def prepare(self, document: Document, context: StepContext) -> Request:
        return Request("target", self._of.value(document, context.names))

    async def perform(self, client: Target, request: Request, call: CallContext) -> Reply:
        call.before_send()
        client.reads += 1
        return Reply(tuple(request.body))


@operation("target.report", Spec(summary="Read the same two rows.", effect=None, errors="None."))
class Report(Read, CoreCapabilities, standard=True):
    data_flow = READS_MANY

    def prepare(self, document: Document, context: StepContext) -> Request:
        return Request("target", None)

    async def perform(self, client: Target, request: Request, call: CallContext) -> Reply:
        call.before_send()
        client.reads += 1
        return Reply(({"id": 90, "k": "a", "n": 1}, {"id": 91, "k": "b", "n": 2}))


@operation("target.source", Spec(summary="Read the target's rows.", effect=None, errors="None."))
class Source(Read):
    async def perform(self, client: Target, request: Request, call: CallContext) -> Reply:
        call.before_send()
        return Reply(tuple(client.rows), types=client.types)


@operation("target.upsert", _SPEC)
class Upsert(SendOperation):
    """Writes several documents with one request, and refuses those with a field `refused`."""

    effect = Effect.IDEMPOTENT
    writes = Writes(WriteKind.OVERWRITE)
    writes_batches = True

    def prepare_rows(self, rows, context):
        return rows if self._body is None else None

    async def perform(self, client, request, call):
        self._check([request.body])
        return await super().perform(client, request, call)

    async def perform_rows(self, client, rows, call):
        errors = {}
        converted_values([[body] for body in rows.values()], self._check, errors)
        if errors:  # Operations may list all of their bad rows, only the first, or none.
            first = min(errors)
            raise [refuse_rows(errors), refuse_rows({first: errors[first]}), errors[first]][
                (len(rows) + first) % 3
            ]
        for key, body in zip(call.row_keys.all(), rows.values(), strict=True):
            client.take(Request("target", body), replace(call, effect_key=key))
        return Reply()

    def _check(self, bodies):
        if any(isinstance(body, dict) and body.get("refused") for body in bodies):
            raise StepError("the row is refused", error_class=ErrorClass.DATA)


@operation("target.insert", _SPEC)
class Insert(Upsert):
    effect = Effect.ONCE
    writes = APPENDS


@trigger("target.never", Spec(summary="Causes nothing.", fields={}))
class Never:
    def __init__(self, config: Config) -> None:
        del config

    async def run(self, context: TriggerContext) -> None:
        raise AssertionError(f"{context.process}: it has no connection, so nobody runs it")


def registry() -> Registry:
    """Return a registry with the built-in steps and the fake target's operations."""
    found = discover(("molecule.steps",), extensions=False)
    for component in (Tell, Put, Ask, Read, Find, ReadRows, Report, Source, Upsert, Insert, Never):
        found.add(component)
    return found
