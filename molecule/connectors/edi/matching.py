"""Read a partner's TA1, 997, 999 and CONTRL, and apply them to the exchanges that they answer."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final

from molecule.connectors.edi.incoming import accepted_messages, message_type
from molecule.sdk.edi import Envelope, Exchange, ExchangeState, element_value, flatten

_X12_STATES: Final[dict[str, ExchangeState]] = {
    "A": "accepted",
    "E": "accepted",
    "P": "partly_accepted",
}
_EDIFACT_ACCEPTS: Final = frozenset({"1", "2", "7", "8"})
"""The positive action codes. Early versions of CONTRL use 1 and 2."""
_Segments = list[dict[str, Any]]


@dataclass(frozen=True, slots=True)
class Verdict:
    """A partner's answer to the interchange or group with `control_number`."""

    type: str
    control_number: str
    state: ExchangeState
    errors: tuple[str, ...] = ()
    is_receipt: bool = False
    """True if the answer confirms only that the interchange arrived."""
    rejected_messages: int = 0

    @property
    def detail(self) -> str:
        """A one-line summary."""
        text = ", ".join(self.errors) or ("received" if self.is_receipt else "no errors")
        return f"{self.type}: {text}"

    def applied_to(self, exchange: Exchange, expect: str) -> Exchange:
        """Return the updated exchange. A receipt never replaces another answer."""
        state = "rejected" if self.rejected_messages >= exchange.messages else self.state
        if self.is_receipt and expect != "receipt":
            state = "awaiting"
        if self.is_receipt and exchange.state != "awaiting":
            return exchange
        return exchange.model_copy(update={"state": state, "detail": self.detail})


def verdicts(interchange: Envelope) -> Iterator[Verdict]:
    """Yield the answers in the accepted parts of an interchange."""
    for ta1 in () if interchange.defects else interchange.segments:
        result = element_value(ta1, 4)
        state = _X12_STATES.get(result, "rejected")
        errors = () if result == "A" else (_quote(ta1),)
        yield Verdict("TA1", element_value(ta1, 1), state, errors, is_receipt=state == "accepted")
    for *_, message in accepted_messages(interchange):
        kind = message_type(message.header)
        if kind in ("997", "999"):
            yield _functional(kind, flatten(message.segments))
        elif kind == "CONTRL":
            yield _contrl(flatten(message.segments))


def _functional(kind: str, segments: _Segments) -> Verdict:
    summary = _first(segments, "AK9")
    state = _X12_STATES.get(element_value(summary, 1), "rejected")
    errors: list[str] = [] if summary else ["AK9 is missing"]
    loop: _Segments = []
    rejected = 0
    for segment in segments:
        loop = [] if segment["tag"] in ("AK2", "AK9") else loop
        loop.append(segment)
        result = element_value(segment, 1)
        if segment["tag"] in ("AK5", "IK5", "AK9") and result != "A":
            errors += map(_quote, loop)
            rejected += segment["tag"] != "AK9" and result != "E"
            loop = []
    if rejected and state == "accepted":
        state = "partly_accepted"
    number = element_value(_first(segments, "AK1"), 2)
    return Verdict(kind, number, state, tuple(errors), rejected_messages=rejected)


def _contrl(segments: _Segments) -> Verdict:
    uci = _first(segments, "UCI")
    action_at = {"UCI": 4, "UCF": 4, "UCM": 3}
    errors = [
        each
        for each in segments
        if each["tag"] not in action_at
        or element_value(each, action_at[each["tag"]]) not in _EDIFACT_ACCEPTS
    ]
    tags = [each["tag"] for each in errors]
    state: ExchangeState = "partly_accepted" if "UCM" in tags else "accepted"
    if "UCI" in tags or "UCF" in tags:
        state = "rejected"
    return Verdict(
        "CONTRL",
        element_value(uci, 1),
        state,
        tuple(map(_quote, errors)),
        is_receipt=state == "accepted" and element_value(uci, 4) == "8",
        rejected_messages=tags.count("UCM"),
    )


def _first(segments: _Segments, tag: str) -> dict[str, Any]:
    return next((each for each in segments if each["tag"] == tag), {})


def _quote(segment: dict[str, Any]) -> str:
    elements = (element_value(segment, position) for position in range(1, 10))
    return "*".join((segment["tag"], *elements)).rstrip("*")
