"""The `edi.receive` step: check, record and acknowledge interchanges, and output their messages.

Invariant: an acknowledgement is delivered only after the messages that it accepts are checkpointed.
"""

import asyncio
from dataclasses import asdict, dataclass, field, replace
from functools import partial
from itertools import takewhile
from typing import Any, Final

from molecule import sdk
from molecule.connectors.edi import incoming
from molecule.connectors.edi.ledger import Ledger
from molecule.connectors.edi.matching import Verdict
from molecule.connectors.edi.outgoing import ACKNOWLEDGEMENT_TYPES, Outgoing
from molecule.connectors.edi.parsed_input import Interchange, ParsedInput, ParsedInputs, Source
from molecule.connectors.edi.partner import Partner
from molecule.connectors.edi.schemas import MessageSchemas
from molecule.connectors.edi.senders import Origin
from molecule.sdk import Config, Example, Field
from molecule.sdk.edi import (
    MORE_CONNECTIONS,
    Defect,
    Envelope,
    Exchange,
    FailedRecord,
    shared_fields,
)

_BYTES_MAX: Final = 8 * 1024 * 1024
_VERDICTS_MAX: Final = 1_000
_PROBLEMS_MAX: Final = 10
_NO_TYPES: Final[dict[str, str]] = {}


@dataclass(slots=True)
class _Progress:
    """The request body, which carries a long input from one call to the next."""

    content: bytes | str
    effect: str = ""
    interchange: int = 0
    task: int = 0
    """The next task of the current interchange. Task 0 outputs its messages."""
    is_read: bool = False
    messages: int = 0
    duplicates: int = 0
    deliveries: list[dict[str, Any]] = field(default_factory=list)
    error_code: str = ""
    problems: list[str] = field(default_factory=list)
    partner: str = ""
    """The connection of the latest interchanges, if the step has several."""
    origin: list[str] = field(default_factory=list)

    def report(self, problem: str, *, error_code: str) -> None:
        self.error_code = self.error_code or error_code
        if len(self.problems) < _PROBLEMS_MAX:
            subject = f"{self.partner}: " if self.partner and not self.is_read else ""
            self.problems = [*self.problems, subject + problem]


@sdk.operation(
    "edi.receive",
    sdk.Spec(
        title="Receive an interchange",
        summary="Acknowledge a partner's interchanges, and output each accepted message.",
        fields={
            "schema": Field.schema(
                "[Message schema](edi-schemas.md), such as `x12-850`. Messages are output as its "
                "fields, and those that do not fit it are rejected."
            ),
            "schemas": Field.schemas("One schema for each type of message, instead of `schema`."),
            "more_connections": MORE_CONNECTIONS,
        },
        effect=None,
        connection=True,
        reads_outside=True,
        errors=(
            "`data`: `edi_invalid`, `edi_unknown_partner`, `edi_rejected` or `edi_unmatched`. The "
            "input becomes a dead letter, and accepted messages continue. `limit`: the input "
            "exceeds 8 MiB, or the key tables are full. `transient.definite`: the cluster is not "
            "accepting new work."
        ),
        across_failover="The same messages are output, and each acknowledgement is sent once.",
        example=Example(
            config="{type: edi.receive, connection: acme}",
            given=("ISA*00*...",),
            gives=(("receive an interchange", {"content": "ISA*00*..."}),),
        ),
    ),
)
class EdiReceive(sdk.Capabilities, standard=True):
    """Reads the bytes or string that a transport received."""

    data_flow = sdk.DataFlow(sdk.Extent.AS_INPUT, sdk.Records.SPLITS)
    writes = sdk.Writes(sdk.WriteKind.APPEND)
    effect = sdk.Effect.IDEMPOTENT
    default_output = "replace"

    def __init__(self, config: Config) -> None:
        schemas = MessageSchemas(config)
        self._inputs = ParsedInputs(schemas)
        self.check_connections = schemas.check

    def prepare(self, document: sdk.Document, _context: sdk.StepContext) -> sdk.Request:
        """Build a request with the unparsed input."""
        value = document.value
        if not isinstance(value, bytes | str | sdk.Stored):
            raise sdk.data_error(
                "the document must be the unparsed interchange; read it with `format: bytes`",
                field="type",
            )
        if isinstance(value, sdk.Stored) or len(value) > _BYTES_MAX:
            raise sdk.StepError(
                "edi.receive reads up to 8 MiB that are held in memory; ask the partner for "
                "smaller files, or read this one with `split`, which sends no acknowledgement",
                error_class=sdk.ErrorClass.LIMIT,
            )
        body: dict[str, Any] = {"content": value}
        trigger = document.properties.get(sdk.TRIGGER_PROPERTY) or {}
        if trigger.get("name") == "as2.listen" and "connection" in trigger.get("message", ()):
            body["origin"] = [trigger["message"]["connection"], trigger["message"]["from"]]
        return sdk.Request("receive an interchange", body)

    async def perform(
        self, client: Partner | dict[str, Partner], request: sdk.Request, call: sdk.CallContext
    ) -> sdk.Reply:
        """Deliver the acknowledgements of the previous call, and continue with the input."""
        partners = client if isinstance(client, dict) else {"": client}
        progress = _Progress(**request.body)
        progress.effect = progress.effect or call.effect_key
        ledger = Ledger(partners[progress.partner or next(iter(partners))], call)
        call.before_send()
        await ledger.deliver_all(progress.deliveries)
        progress.deliveries = []
        messages: list[tuple[Envelope, ...]] = []
        if not progress.is_read:
            origin = Origin(*progress.origin)
            source = Source(tuple(partners.items()), origin, progress.effect, progress.content)
            parsed = await self._inputs.take(source)
            for first in parsed.interchanges[progress.interchange :][:1]:
                progress.partner = first.connection
                ledger = Ledger(first.partner, call, ledger.effects)
            read = partial(_read, ledger, parsed, progress, call)
            try:
                (progress, messages), deliveries = await ledger.update(read)
            except sdk.StepError as error:
                if error.error_class is not sdk.ErrorClass.DATA:
                    raise
                # This is too rare to encode every acknowledgement twice for it.
                unstarted = progress.interchange + bool(progress.task)
                await asyncio.to_thread(parsed.reject_unanswerable, unstarted)
                (progress, messages), deliveries = await ledger.update(read)
            progress.deliveries = deliveries
            if not progress.is_read:
                self._inputs.keep(source, parsed)
        progress.messages += len(messages)
        subject = "" if isinstance(client, dict) else f"{client.name}: "
        following, failed = None, []
        if progress.deliveries or not progress.is_read:
            following = sdk.Request(request.target, asdict(progress))
        elif progress.problems:
            text = subject + "; ".join(progress.problems)
            failed = [FailedRecord(progress.messages, progress.content, progress.error_code, text)]
        values = [incoming.document_of(each, ledger.partner, progress.partner) for each in messages]
        return sdk.Reply(
            tuple(values),
            f"{subject}{progress.messages} accepted, {progress.duplicates} duplicate",
            next_request=following,
            commit_first=True,
            failed_records=tuple(failed),
            cluster_effects=tuple(ledger.effects),
            types=shared_fields([each[-1].types or _NO_TYPES for each in messages], values),
        )


async def _read(
    ledger: Ledger, parsed: ParsedInput, start: _Progress, call: sdk.CallContext, conflicts: int
) -> tuple[_Progress, list[tuple[Envelope, ...]]]:
    """Work through one partner's interchanges while the call has writes and time left."""
    progress = replace(start)
    # A shorter update is less likely to lose a counter to another worker again.
    count = max(1, ledger.capacity >> conflicts)
    following = parsed.interchanges[start.interchange : start.interchange + count]
    interchanges = list(takewhile(lambda each: each.connection == start.partner, following))
    await _read_ahead(ledger, interchanges, start.task)
    messages: list[tuple[Envelope, ...]] = []
    for interchange in interchanges:
        role = await _role(ledger, interchange)
        exchange = await _record(ledger, interchange, role)
        for task in _tasks(interchange, role)[progress.task :]:
            is_late = call.deadline - asyncio.get_running_loop().time() < call.timeout_s / 2
            if (is_late or ledger.is_full) and progress != start:
                return progress, messages
            if isinstance(task, Envelope):
                messages += _output(task, exchange, progress)
            elif isinstance(task, Verdict):
                await _match(ledger, task, progress)
            else:
                await ledger.prepare(*task)
            progress.task += 1
        progress.interchange, progress.task = progress.interchange + 1, 0
    progress.is_read = progress.interchange >= len(parsed.interchanges)
    for problem in parsed.unknown if progress.is_read else ():
        progress.report(problem, error_code="edi_unknown_partner")
    if progress.is_read and parsed.unreadable:
        progress.report(parsed.unreadable, error_code="edi_invalid")
    if progress.is_read and not progress.problems:
        progress.content = b""  # Only a dead letter would need it.
    return progress, messages


def _tasks(interchange: Interchange, role: str) -> list[Envelope | tuple[Outgoing, str] | Verdict]:
    envelope = interchange.envelope_as(role)
    verdicts = () if role == "duplicate" or envelope.defects else interchange.verdicts
    return [envelope, *interchange.answers(role), *verdicts]


async def _read_ahead(ledger: Ledger, interchanges: list[Interchange], first_task: int) -> None:
    """Read the rows that new interchanges need, and then those for the roles that they reveal."""

    async def read(roles: list[str]) -> None:
        finds: list[tuple[str, str]] = []
        tasks = []
        for each, role in zip(interchanges, roles, strict=True):
            finds.append(("identity", each.identity))
            finds += (("effect", each.effects[name]) for name in (role, "duplicate", "rejected"))
            tasks += _tasks(each, role)
        del tasks[:first_task]
        sent = [("effect", task[1]) for task in tasks if isinstance(task, tuple)][: ledger.capacity]
        verdicts = [task for task in tasks if isinstance(task, Verdict)][:_VERDICTS_MAX]
        await ledger.read_ahead(finds + sent, verdicts, received=len(roles), sent=len(sent))

    expected = [each.first_role for each in interchanges]
    await read(expected)
    actual = [await _role(ledger, each) for each in interchanges]
    if actual != expected:
        await read(actual)


async def _role(ledger: Ledger, interchange: Interchange) -> str:
    """Return whether the interchange is an `original`, a `duplicate` or `rejected`."""
    if interchange.state == "rejected":
        return "rejected"
    if original := await ledger.find("identity", interchange.identity):
        if original.effect == interchange.effects["original"]:
            return "original"
        return "duplicate" if original.digest == interchange.digest else "rejected"
    # An earlier call may have seen the original, and then pruned it.
    may_reuse = Defect.REUSED_CONTROL_NUMBERS in ledger.partner.tolerated
    for role in ("duplicate",) if may_reuse else ("duplicate", "rejected"):
        own = await ledger.find("effect", interchange.effects[role])
        if own and own.digest == interchange.digest:
            return role
    return "original"


async def _record(ledger: Ledger, interchange: Interchange, role: str) -> Exchange:
    """Store the exchange.

    A rejected interchange does not take its control number, so it can be corrected or redriven.
    """
    envelope = interchange.envelope_as(role)
    types = incoming.message_types(envelope)
    return await ledger.add(
        interchange.effects[role],
        interchange.identity if role == "original" else "",
        direction="received",
        state=interchange.state if role == "original" else role,
        control_number=envelope.control_number,
        types=", ".join(dict.fromkeys(types)),
        messages=len(types),
        detail="; ".join(incoming.describe_defects(envelope) + interchange.notes),
        digest=interchange.digest,
    )


def _output(
    interchange: Envelope, exchange: Exchange, progress: _Progress
) -> list[tuple[Envelope, ...]]:
    is_unknown = Defect.UNKNOWN_PARTNER in interchange.defects
    for problem in incoming.describe_defects(interchange):
        progress.report(problem, error_code="edi_unknown_partner" if is_unknown else "edi_invalid")
    if exchange.state == "duplicate":
        progress.duplicates += exchange.messages
        return []
    return [
        message
        for message in incoming.accepted_messages(interchange)
        if incoming.message_type(message[-1].header) not in ACKNOWLEDGEMENT_TYPES
    ]


async def _match(ledger: Ledger, verdict: Verdict, progress: _Progress) -> None:
    number = verdict.control_number
    if (result := await ledger.settle(verdict)) is None:
        problem = (
            f"a {verdict.type} answers control number {number!r}, which has no exchange "
            "with the type and number of messages that it describes"
        )
        progress.report(problem, error_code="edi_unmatched")
    elif result.state != "accepted":
        problem = f"the partner rejected messages of interchange {number} ({result.detail})"
        progress.report(problem, error_code="edi_rejected")
