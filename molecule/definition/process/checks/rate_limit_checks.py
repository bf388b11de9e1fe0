"""Reject rate limits on steps that send several requests in one call.

A rate-limit permit covers one request. Only the HTTP client takes further ones during a call, and
not for all pages of a `once` list, whose intent may end first.

Invariant: a `rate` is never exceeded, so it cannot be combined with such a step.
"""

from collections.abc import Sequence

from molecule.definition.process.model import ProcessDefinition
from molecule.model.effect import Effect
from molecule.model.errors import Finding
from molecule.model.settings.connection_gate_policy import GatePolicy


def check(
    definition: ProcessDefinition, gates: Sequence[GatePolicy], findings: list[Finding]
) -> None:
    """Report each multi-request step whose connection or guard has a rate limit."""
    with_rate = {gate.connection for gate in gates if gate.has_rate}
    for step in definition.declared_steps():
        # With `effect: once`, all pages are fetched in one call.
        is_paged = step.capabilities.is_paged
        is_paged_once = is_paged and step.effect is Effect.ONCE
        if (step.spec.sends_many or is_paged_once) and (
            step.connection in with_rate or step.guard.has_rate
        ):
            place = step.place
            limited_by = "its guard" if step.guard.has_rate else f"the connection {step.connection}"
            what = (
                f"this step sends several requests per call, so the `rate` of {limited_by} cannot "
                "be enforced"
            )
            hint = (
                "remove `effect: once`"
                if is_paged_once
                else "use a connection or guard without `rate`"
            )
            where = f"step {step.path} ({step.type})"
            findings.append(Finding(place.file, place.line, place.column, where, what, hint))
