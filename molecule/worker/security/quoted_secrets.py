"""Keep secrets that a target quoted in a successful response out of everything that users read.

Later steps need the response unchanged, so the secrets are only noted when it arrives. They are
redacted from what the execution reports, and the node redacts what it reads from a checkpoint.
An execution in which no target quoted a secret is not scanned again.
"""

import asyncio
from dataclasses import replace

from molecule.component.contract import Reply
from molecule.component.http.http_response import Answer
from molecule.definition.process.model import StepNode
from molecule.engine.protocol.instructions import Commit, Finish
from molecule.worker.security.redaction import Redactor


async def inspect_reply(
    reply: Reply, step: StepNode, redactors: list[Redactor]
) -> tuple[Reply, dict[str, str]]:
    """Return the reply with its messages redacted, and the secrets that its data quotes."""
    quoted: dict[str, str] = {}
    for redactor in redactors:
        if reply.may_quote_secrets:
            reply = await asyncio.to_thread(redactor.reply, reply)
        if (detail := redactor.text(reply.detail)) != reply.detail:
            reply = replace(reply, detail=detail)
        is_used = step.output.is_used or step.undo
        data = (reply.values, reply.upcoming)
        if is_used and redactor.may_occur_in(data):
            quoted |= await asyncio.to_thread(redactor.quotes, data)
        elif not is_used and step.output.is_default and redactor.may_occur_in(reply.values):
            # A dead letter keeps this result if a later step needs it.
            reply = replace(reply, values=tuple(map(redactor.value, reply.values)))
        if reply.failed_records:
            quoted |= await asyncio.to_thread(_quotes_in_failed_records, reply, redactor)
    return reply, quoted


def _quotes_in_failed_records(reply: Reply, redactor: Redactor) -> dict[str, str]:
    quoted: dict[str, str] = {}
    for record in reply.failed_records:
        if redactor.may_occur_in(data := (record.value, record.message)):
            quoted |= redactor.quotes(data)
    return quoted


async def redact_report[Report: (Commit, Finish)](item: Report, *, is_part: bool = False) -> Report:
    """Return a commit or final report without the secrets that were quoted to its execution.

    The result of a part is left as it is, because the parent continues with it.
    """
    return await asyncio.to_thread(_redact, item, is_part=is_part) if item.quoted else item


def _redact[Report: (Commit, Finish)](item: Report, *, is_part: bool) -> Report:
    redactor = Redactor.of_quotes(item.quoted)
    item = replace(
        item,
        steps=tuple(redactor.notes(item.steps)),
        dead_letters=tuple(redactor.dead_letters(item.dead_letters)),
        answer=_answer(item.answer, redactor) if item.answer else None,
        outputs=tuple(
            replace(output, documents=tuple(redactor.documents(output.documents)))
            for output in item.outputs
        ),
    )
    if isinstance(item, Commit):
        intents = (replace(one, target=redactor.text(one.target)) for one in item.intents)
        return replace(item, intents=tuple(intents))
    return replace(
        item,
        documents=item.documents if is_part else tuple(redactor.documents(item.documents)),
        failure=redactor.failure(item.failure) if item.failure else None,
    )


def _answer(answer: Answer, redactor: Redactor) -> Answer:
    headers = tuple((name, redactor.value(value)) for name, value in answer.headers)
    return replace(answer, headers=headers, body=redactor.value(answer.body))
