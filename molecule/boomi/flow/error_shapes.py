"""Translate Try/Catch and Exception shapes."""

from typing import Final
from xml.etree.ElementTree import Element

from molecule.boomi.flow.step_lists import contains, nested, walk
from molecule.boomi.translation import Step, UntranslatableError, is_set, refuse_other_options
from molecule.boomi.values import Values, template

PROCESS_ERROR: Final = "EXCEPTION"
DOCUMENT_ERROR: Final = "DOCUMENT_ERROR"
_DOCUMENT_CLASSES: Final = ("data", "permanent", "transient.definite", "transient.unknown")


def exception(options: Element, values: Values, *, is_called: bool) -> Step:
    refuse_other_options(options.attrib, "title stopsingledoc")
    text = options.findtext("exMessage") or options.get("title") or "Exception"
    message = template(values.message(text, options.findall("exParameters/*")))
    if not is_set(options.get("stopsingledoc")):
        if values.state.in_try and not values.state.is_single:
            values.review(
                "a catch receives only this document, but Boomi fails all documents of the path",
                "set `each: false` on the `try` to catch them all",
            )
        return {"type": "raise", "code": PROCESS_ERROR, "message": message}
    if is_called:
        values.review(
            "Boomi fails the call after the other documents have finished the subprocess",
            "check the `on_error` of this step",
        )
    step = {"type": "raise", "code": DOCUMENT_ERROR, "message": message}
    return step if values.state.in_try else step | {"on_error": "fail_document"}


def retry_fields(options: Element, values: Values) -> Step:
    count = options.get("retryCount") or "0"
    if count not in set("012345"):
        raise UntranslatableError("the retry count is not between 0 and 5", "use `try`")
    if count == "0":
        return {}
    values.review(
        "a document is not retried after it reaches a `once` step or is returned, "
        "but Boomi repeats those too",
        "a `once` step retries by itself if its request had no effect; "
        "set `effect: idempotent` where a repeat is harmless",
    )
    if count == "1":
        return {"retries": 1, "delay": "0s"}
    values.review(
        "the delay before a retry doubles from 5 s, but Boomi waits 0, 10, 30, 60 and 120 s",
        "change `delay` if necessary",
    )
    return {"retries": int(count), "delay": "5s"}


def document_errors(body: list[Step], values: Values) -> list[str]:
    """Return the errors that a Try/Catch for document errors catches."""
    if contains(body, "script", "call") or any("connection" in step for step in walk(body)):
        values.review(
            "script and connection failures are caught, but may be process errors in Boomi",
            "narrow the `errors` of the catch if they must fail the execution",
        )
    codes = {step["code"] for step in walk(body) if step["type"] == "raise" and "code" in step}
    return [*_DOCUMENT_CLASSES, *sorted((codes | {DOCUMENT_ERROR}) - {PROCESS_ERROR})]


def log_error() -> Step:
    return {"id": "log-error", "type": "log", "message": "${$error.message}"}


def propagate_errors(steps: list[Step], *, in_try: bool, in_foreach: bool = False) -> None:
    """Let errors leave a `foreach` if they must reach a catch or end the process."""
    for step in steps:
        if in_foreach and step["type"] not in {"stop", "return"}:
            is_fatal = any(inner.get("code") == PROCESS_ERROR for inner in walk([step]))
            if in_try or is_fatal or contains([step], "call"):
                step.setdefault("on_error", "fail")
        is_try = step["type"] == "try"
        for path in nested(step):
            propagate_errors(
                path,
                in_try=in_try or (is_try and path is step["body"]),
                in_foreach=step["type"] == "foreach" or (in_foreach and not is_try),
            )
