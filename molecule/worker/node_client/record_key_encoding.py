"""Convert the keys of records, and the cluster's answers about them."""

from collections.abc import Iterable

import orjson

from molecule.engine.protocol.instructions import Confirmed
from molecule.model.naming.ids import EffectKey
from molecule.model.records.record_keys import RecordKey, Refusal, Verdict
from molecule.wire.v1 import commands_pb2 as c


def fill_key(message: c.RecordKey, key: RecordKey) -> None:
    """Write a key into a command."""
    if key.step:
        message.CopyFrom(c.RecordKey(**key._asdict()))
    else:
        message.digest, message.keep_ms, message.request = key.digest, key.keep_ms, key.request
        message.equal_request = key.equal_request


def add_confirmations(command: c.ConfirmEffects, confirmations: Iterable[Confirmed]) -> None:
    """Write the outcomes of effects and of their records into a command."""
    for one in confirmations:
        if one.record is None:
            command.confirmations.add(effect_key=one.effect_key, how=one.how)
        else:
            digest, step, how, result = one.record
            command.records.add(digest=digest, step=step, how=how, result=result)


def refusals(answer: str) -> dict[EffectKey, Refusal]:
    """Return the refusals in the answer to `RecordIntents`."""
    return {
        key: Refusal(Verdict(verdict), execution, result)
        for key, verdict, execution, result in (orjson.loads(answer) if answer else ())
    }
