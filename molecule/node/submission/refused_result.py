"""Report a refused submission to the gateway."""

import orjson

from molecule.model.errors import MoleculeError, Overloaded
from molecule.wire.v1 import door_pb2 as d


def refused_result(error: MoleculeError, *, volatile: bool = False) -> d.SubmitResult:
    """Return the result of a submission that was refused with `error`."""
    return d.SubmitResult(
        refused_code=error.code,
        refused_message=error.message,
        refused_retryable=error.retryable,
        refused_definite=error.definite,
        refused_http=error.http,
        # The facts of other errors may quote a payload.
        refused_facts=orjson.dumps(error.facts) if isinstance(error, Overloaded) else b"",
        volatile=volatile,
    )
