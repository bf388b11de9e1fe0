"""Build the error responses that an execution gives to a listener's caller."""

from typing import Final

from molecule.component.http.http_response import Answer
from molecule.model.codec import lossless_json

PROBLEM: Final = "application/problem+json"
_TYPE: Final = "urn:molecule:problem:"


def problem(status: int, code: str, detail: str, *, definite: bool, **facts: str) -> Answer:
    """Return a response in the format of the gateway's own errors."""
    body = {
        "type": f"{_TYPE}{code}",
        "title": code.replace("_", " "),
        "status": status,
        "detail": detail,
        "code": code,
        "retryable": False,
        "definite": definite,
    }
    return Answer(status, (("content-type", PROBLEM),), lossless_json.dumps(body | facts))


def is_problem(answer: Answer) -> bool:
    """Return whether `problem` has built this response."""
    return answer.body.startswith(f'{{"type":"{_TYPE}'.encode())
