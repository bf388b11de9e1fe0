"""Report a refused submission to the gateway."""

import orjson

from molecule.model.errors import MoleculeError, Overloaded
from molecule.wire.v1 import door_pb2 as d


def refused_result(error: MoleculeError, *, volatile: bool = False) -> d.SubmitResult:
    """Return the result of a submission that was refused with `error`."""
    facts = error.facts
    if not isinstance(error, Overloaded):
        # Other facts may quote a payload. The gateway needs the time of a rejected key.
        facts = {name: fact for name, fact in facts.items() if name == "made_at_ms"}
    return d.SubmitResult(
        refused_code=error.code,
        refused_message=error.message,
        refused_retryable=error.retryable,
        refused_definite=error.definite,
        refused_http=error.http,
        refused_facts=orjson.dumps(facts) if facts else b"",
        volatile=volatile,
    )
