"""Derive the next step for a failure from its error code and its structured details.

Invariant: only the location and `record` depend on a document. Others hold fixed text and names
from definitions, so viewers and hubs may see them.
"""

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, cast
from urllib.parse import quote, urlencode

from molecule.model.naming import credential_references
from molecule.model.responses.next_steps import LocationParts, NextStep, NextStepKind
from molecule.model.runtime.failures import failure_codes
from molecule.model.runtime.failures.error_details import RECORD_NAME, Details
from molecule.scheduler.explanations.fixes import EXPRESSION_FIXES, FIXES

_SIGN_IN: Final = frozenset({"http_401", "credential", "smtp_535", "bad_key"})
_PERMISSION: Final = frozenset({"http_403", "not_allowed"})
_NOT_SET: Final = "credential_unavailable"
_UNREACHABLE: Final = frozenset({"refused", "unreachable", "connection_failed", "open"})
_TARGET_TROUBLE: Final = frozenset({"breaker", "not_ready", "unavailable", "rate"})
_BAD_VALUE: Final = frozenset(
    {"bad_record", "value", "integrity", "invalid", "invalid_xml", "schema_mismatch"}
)
_CONNECTION_CODES: Final = _SIGN_IN | _PERMISSION | _UNREACHABLE | _TARGET_TROUBLE | {_NOT_SET}
_LOCATION_LABELS: Final = {
    "key": "key",
    "place": "position",
    "file": "file",
    "file_line": "row",
    "record": "record",
    "column": "column",
}
_ANY_EXPRESSION: Final = "Correct the expression in {step}, or the document that it reads."
_TRIGGER: Final = "trigger"


@dataclass(frozen=True, slots=True)
class FailedStep:
    """A failure, with the connection that its step uses and that connection's secrets."""

    environment: str
    process: str
    step: str
    code: str
    details: Details = field(default_factory=dict)
    connection: str = ""
    credentials: Sequence[str] = ()

    @property
    def fix(self) -> tuple[NextStepKind, str] | None:
        """The fix for the failure's cause, or else for its code."""
        return FIXES.get(self.details.get("cause", "")) or FIXES.get(self.code)

    @property
    def subject(self) -> str:
        """The failed part of the process, in words."""
        step = self.step
        return "the trigger" if step == _TRIGGER else f"step {step}" if step else "the process"

    @property
    def location(self) -> dict[str, str]:
        """The parts of the position of the data that failed, by their labels."""
        details = self.details
        return {label: details[name] for name, label in _LOCATION_LABELS.items() if name in details}


def describe_location(parts: Mapping[str, str]) -> str:
    """Join the parts of a location, as in `file a.csv, row 3`."""
    return ", ".join(f"{label} {value}" for label, value in parts.items())


def concerns_connection(failure: FailedStep) -> bool:
    """Return whether the next step for a failure depends on the step's connection."""
    if failure.fix:
        return "{connection}" in failure.fix[1]
    return failure.code in _CONNECTION_CODES or failure.code.startswith("http_5")


def for_doubt(failure: FailedStep, *, has_verify: bool) -> NextStep:
    """Return what to do about a request whose outcome is unknown."""
    reason = failure_codes.reason_for_doubt(failure.code)
    remedy = "a longer timeout or a `verify`" if failure.code == "timed_out" else "a `verify`"
    text = (
        f"Look in the target whether the request arrived, then resolve it. To prevent the next "
        f"doubt, give {failure.subject} {remedy}."
    )
    if has_verify:
        text = (
            f"The `verify` of {failure.subject} could not tell whether the request arrived. Once "
            "the target answers again, resolve it with `ask`. Otherwise look in the target, and "
            "resolve it with `done` or `not_done`."
        )
    return _at_step(failure, "step", f"{_sentence(reason)} {text}" if reason else text)


def for_refused_input(failure: FailedStep) -> NextStep:
    """Return what to do about a file or a message of which a trigger has kept no row."""
    text = (
        "The trigger has refused this input, so a repair cannot run it. Correct the input or the "
        "trigger's settings, and deliver the input again. For a file, move it from the folder for "
        "failed files back to the watched folder. Then discard this dead letter."
    )
    return _at_step(failure, "step", text) | {"location": failure.details.get("place", "")}


def for_refused_file(failure: FailedStep, digest: str) -> NextStep:
    """Return what to do about a refused file that is in the folder for failed files."""
    text = (
        "Correct the trigger's settings, or the file in the folder for failed files. Then have "
        "the file read again, and discard this dead letter."
    )
    command = ("trigger", "rewind", failure.process, "--environment", failure.environment)
    link = _at_step(failure, "step", text)["link"]
    step = _result("file", text, link, name=digest, command=(*command, "--to", digest))
    return step | {"location": failure.details.get("place", "")}


def next_step(failure: FailedStep) -> NextStep:
    """Return what to do about a failure, and the console page on which to do it."""
    record = failure.details.get(RECORD_NAME)
    return _advice(failure) | {"record": record} if record else _advice(failure)


def _advice(failure: FailedStep) -> NextStep:
    if failure.code == "binding_refused":
        text = "Correct the connection, or ask an administrator to run the command in the error."
        return _result("environment", text, _path("environments", failure.environment))
    if failure.code == "outbound_refused":
        text = "Ask an administrator to add the destination to the outbound allow list."
        return _result("environment", text, _path("environments", failure.environment))
    if failure.fix:
        kind, wording = failure.fix
        connection = f"connection {failure.connection}" if failure.connection else "the connection"
        text = wording.format(step=failure.subject, connection=connection)
        if kind != "connection":
            return _at_step(failure, kind, text)
        return (
            _at_connection(failure, text) if failure.connection else _at_step(failure, "step", text)
        )
    return _for_credential(failure) or _for_connection(failure) or _for_document(failure)


def after_writes(advice: NextStep, code: str = "") -> NextStep:
    """Add to the advice about a bad value that the other rows of its input may be delivered."""
    if advice["kind"] != "value":
        return advice
    way = "Correct the row in its dead letter" if code == "bad_record" else "Use `molecule repair`"
    text = (
        "Other rows of this input may already be written, and a new delivery writes them again. "
        f"{way}, or deliver only the missing rows."
    )
    return advice | {"text": f"{advice['text']} {text}"}


def _for_credential(failure: FailedStep) -> NextStep | None:
    # Other references name a node's own files and variables, which the console cannot change.
    names = [name for name in failure.credentials if credential_references.is_name(name)]
    subject = f"credential {' or '.join(names)}"
    if failure.code == _NOT_SET:
        text = f"Set the {subject if names else 'credential that the error names'}, then retry."
    elif not names:
        return None
    elif failure.code in _SIGN_IN:
        text = (
            f"Connection {failure.connection} could not sign in. Replace the {subject}, then retry."
        )
    elif failure.code in _PERMISSION:
        text = (
            f"The account of connection {failure.connection} lacks a permission. Grant it in the "
            f"target system, or replace the {subject}. Then retry."
        )
    else:
        return None
    name = names[0] if len(names) == 1 else ""
    command = ("credential", "set", name, "--environment", failure.environment) if name else ()
    link = _path("credentials", environment=failure.environment)
    return _result("credential", text, link, name=name, command=command)


def _for_connection(failure: FailedStep) -> NextStep | None:
    name, code = failure.connection, failure.code
    if not name or not concerns_connection(failure):
        return None
    if code in _SIGN_IN | _PERMISSION:
        text = f"The target denied access. Check how connection {name} signs in, then retry."
    elif code in _UNREACHABLE:
        text = f"Check the address of connection {name}, and that its target is running."
    else:
        text = f"The target of connection {name} is busy or failing. Retry once it has recovered."
    return _at_connection(failure, text)


def _at_step(failure: FailedStep, kind: NextStepKind, text: str) -> NextStep:
    link = _path("processes", failure.environment, failure.process, "edit", step=failure.step)
    return _result(kind, text, link, name=failure.step, location=failure.location)


def _at_connection(failure: FailedStep, text: str) -> NextStep:
    name = failure.connection
    action = ("limit", name, "CALLS") if failure.code == "http_429" else ("test", name)
    command = ("connection", *action, "--environment", failure.environment)
    link = _path("connections", failure.environment, name)
    return _result("connection", text, link, name=name, command=command)


def _for_document(failure: FailedStep) -> NextStep:
    details, environment = failure.details, failure.environment
    location, subject = failure.location, failure.subject
    if table := details.get("table"):
        text = f"Add the missing key to lookup table {table}, or correct the document."
        link = _path("tables", "lookup", environment, table, process=failure.process)
        return _result("table", text, link, name=table, location=location)
    if table := details.get("key_table"):
        text = f"Add the missing row to key table {table}, or correct the document. Then retry."
        link = _path("tables", "keys", environment, table)
        return _result("key_table", text, link, name=table, location=location)
    if "expression" in details:
        wording = EXPRESSION_FIXES.get(details.get("jsonata_code", ""), _ANY_EXPRESSION)
        text = wording.format(step=subject)
        setting = {"field": details["field"]} if "field" in details else {}
        return _located(_at_step(failure, "step", text), setting | location)
    if failure.code in _BAD_VALUE or (
        failure.code == "data" and details.keys() & {"column", "file"}
    ):
        text = f"Correct the value at its source. If it is right, change how {subject} handles it."
        return _at_step(failure, "value", text)
    return _at_step(failure, "step", _general_advice(failure.code, subject))


def _general_advice(code: str, subject: str) -> str:
    if code.startswith("http_4"):
        return f"The target rejected the request. Correct {subject}, or the document that it sent."
    explanation = failure_codes.explain(code)
    if explanation is None or code == "raised":
        return f"The process raised this error itself. Check the condition that leads to {subject}."
    advice = explanation[1]
    return "No action is needed." if advice == "nothing" else _sentence(advice)


def _sentence(clause: str) -> str:
    return f"{clause[0].upper()}{clause[1:]}."


def _path(*segments: str, **query: str) -> str:
    path = "".join(f"/{quote(segment, safe='')}" for segment in segments)
    given = {name: value for name, value in query.items() if value}
    return f"{path}?{urlencode(given)}" if given else path


def _result(
    kind: NextStepKind,
    text: str,
    link: str,
    *,
    name: str = "",
    location: Mapping[str, str] | None = None,
    command: Sequence[str] = (),
) -> NextStep:
    line = shlex.join(("molecule", *command)) if command else ""
    step = NextStep(kind=kind, name=name, text=text, location="", link=link, command=line)
    return _located(step, location or {})


def _located(step: NextStep, parts: Mapping[str, str]) -> NextStep:
    if not parts:
        return step
    location = describe_location(parts)
    return step | {"location": location, "location_parts": cast("LocationParts", dict(parts))}
