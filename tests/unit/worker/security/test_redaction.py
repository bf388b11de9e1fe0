"""Secrets are redacted by value, in every form they take in errors, logs and dead letters."""

import base64
import io
import json
import threading
from urllib.parse import quote

import pytest

from molecule.config import Limits
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import FailedDocument, StepNote
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.naming.ids import DocumentId
from molecule.worker.node_client.assignment_client import AssignmentClient
from molecule.worker.security.redaction import RedactedStream, Redactor

SECRET = 'p@ss "wörd"/+1'


@pytest.fixture
def redactor() -> Redactor:
    known = Redactor()
    known.learn("crm-token", SECRET)
    return known


@pytest.mark.parametrize(
    "form",
    [
        SECRET,
        json.dumps(SECRET),
        json.dumps({"error": json.dumps({"sent": SECRET})}),
        repr(SECRET),
        quote(SECRET, safe=""),
        SECRET.encode().hex(),
    ],
)
def test_every_form_is_taken_out(redactor: Redactor, form: str) -> None:
    result = redactor.text(f"refused: {form}, sorry")
    assert "[credential crm-token]" in result
    assert "p@ss" not in result
    assert "%40ss" not in result
    assert result.endswith("sorry")


@pytest.mark.parametrize("user", ["", "m", "me", "bob"])
@pytest.mark.parametrize("behind", ["", "x", "xy"])
def test_a_secret_is_found_inside_a_longer_base64_string(
    redactor: Redactor, user: str, behind: str
) -> None:
    result = redactor.text(base64.b64encode(f"{user}:{SECRET}{behind}".encode()).decode())
    assert "[credential crm-token]" in result
    assert len(result) < len("[credential crm-token]") + 14


def test_each_line_of_a_key_is_a_secret() -> None:
    redactor = Redactor()
    redactor.learn(
        "key", "-----BEGIN KEY-----\nMIIEvQIBADANBgkqhkiG9w0\nshort\n-----END KEY-----\n"
    )
    assert redactor.text("bad line MIIEvQIBADANBgkqhkiG9w0") == "bad line [credential key]"
    assert redactor.text("in short") == "in short"


def test_short_values_are_no_secrets_and_leave_texts_readable() -> None:
    redactor = Redactor()
    redactor.learn("pin", "12")
    assert redactor.text("step 12 failed") == "step 12 failed"


def test_dead_letters_and_timeline_notes_are_redacted(redactor: Redactor) -> None:
    failure = Failure(ErrorClass.PERMANENT, "http_401", f"refused {SECRET}", "tell")
    echoed = {"headers": {"x": [SECRET, 1, None]}, "raw": SECRET.encode()}
    document = Document(DocumentId("0"), echoed, properties={"seen": SECRET})
    (letter,) = redactor.dead_letters([FailedDocument(document, failure, "tell")])
    note = StepNote("tell", "http.request", 0, 0, 1, 0, error=SECRET, detail=f"got {SECRET}")
    result = repr((letter, redactor.notes([note])))
    assert "p@ss" not in result
    assert letter.document.value["headers"]["x"][1:] == [1, None]


def test_a_stream_for_people_is_clean(redactor: Redactor) -> None:
    written = io.StringIO()
    print("Traceback:", SECRET, file=RedactedStream(written, redactor))
    assert written.getvalue() == "Traceback: [credential crm-token]\n"


@pytest.mark.parametrize("left", [8, 30, 39])
def test_a_secret_that_a_connector_has_cut_is_taken_out_too(left: int) -> None:
    redactor, secret = Redactor(), "tok-" + "0123456789" * 4
    redactor.learn("crm-token", secret)
    result = redactor.text(f"desk -> 401 you sent {secret}"[: 21 + left])
    assert result == "desk -> 401 you sent [credential crm-token]"
    assert redactor.text("no tok-en") == "no tok-en"


def test_long_keys_do_not_crowd_out_what_was_learnt_before(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("molecule.model.encoding.secret_matcher._SECRETS_MAX", 1_000)
    redactor = Redactor()
    redactor.learn("crm-token", SECRET)
    for number in range(4):
        lines = (f"{number:02}/+{line:060}" for line in range(60))
        redactor.learn(f"key-{number}", "\n".join(lines))
    assert SECRET not in redactor.text(f"refused: {SECRET}")


async def test_long_strings_are_redacted_off_the_event_loop(
    redactor: Redactor, monkeypatch: pytest.MonkeyPatch
) -> None:
    """With many secrets eight megabytes take three seconds: longer than a lease."""
    threads = set()
    through = Redactor._redact

    def noted(self: Redactor, text: str, **given: bool) -> str:
        threads.add(threading.current_thread())
        return through(self, text, **given)

    monkeypatch.setattr(Redactor, "_redact", noted)
    failure = Failure(ErrorClass.DATA, "x", "refused")
    letter = FailedDocument(Document(DocumentId("0"), {"sent": SECRET}), failure, "a")
    (one,) = await AssignmentClient(None, "e1", 1, Limits(), redactor)._dead_letters([letter])
    assert b'{"sent":"[credential crm-token]"}' in one.payload.inline
    note = StepNote("a", "log", 1, 1, 1, 1, detail=SECRET + "x" * 100_000)
    (result,) = await redactor.notes_async([note])
    assert result.detail.startswith("[credential crm-token]x")
    assert threads
    assert threading.current_thread() not in threads
