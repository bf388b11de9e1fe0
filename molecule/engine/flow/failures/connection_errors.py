"""Fail a step whose connection cannot work, instead of setting each of its records aside."""

from dataclasses import replace
from typing import Final

from molecule.definition.process.model import OnError, StepNode
from molecule.engine.flow.failures import error_catching
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Branches, Compensation, Sequence, Try
from molecule.engine.state.run_state import Run
from molecule.model.effect import Blame
from molecule.model.runtime.failures.failure_causes import FailureCause

_UNTRUSTED_CODES: Final = frozenset({"certificate", "host_key"})
_TLS_CAUSES: Final = frozenset({FailureCause.UNTRUSTED, FailureCause.NOT_TLS})


def with_final_blame(run: Run, node: StepNode, failure: Failure) -> Failure:
    """Return a request's failure, which blames the connection only if no record can succeed."""
    # One record can cause a 401, so the worker decides by whether the credential has ever worked.
    is_rejected = (failure.is_login_rejected and failure.code != "http_401") or _is_untrusted(
        failure
    )
    if not (is_rejected or failure.blame in (Blame.CONNECTION, Blame.CREDENTIAL)):
        return failure
    # Other records may choose another connection, and `outage_wait: 0s` leaves all to `on_error`.
    is_exempt = node.has_more_connections or not run.process.definition.options.outage_wait_ms
    return replace(failure, blame=None if is_exempt else Blame.CONNECTION)


def _is_untrusted(failure: Failure) -> bool:
    """Return whether the connection's server has a certificate or a host key that is rejected."""
    cause = (failure.details or {}).get("cause")
    return failure.blame is None and (failure.code in _UNTRUSTED_CODES or cause in _TLS_CAUSES)


def spares_records(sequence: Sequence, on_error: OnError, failure: Failure) -> bool:
    """Return whether a failure ends its step, although `on_error` asks for a dead letter."""
    if failure.blame is not Blame.CONNECTION:
        return False
    if on_error not in (OnError.DEAD_LETTER, OnError.FAIL_DOCUMENT):
        return False
    # If a block handled the step's failure, neither a dead letter nor a repair would keep the rows.
    while (block := sequence.parent) is not None:
        is_caught = isinstance(block, Try) and error_catching.catch_for(block, failure) is not None
        is_tolerated = isinstance(block, Branches) and error_catching.tolerates(
            block, sequence.name
        )
        if is_caught or is_tolerated or isinstance(block, Compensation):
            return False
        if block.node.on_error in (OnError.CONTINUE, OnError.DROP):
            return False
        sequence = block.sequence
    return True
