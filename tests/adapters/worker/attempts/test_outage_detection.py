"""Only a failure of the whole target counts as an outage."""

from types import SimpleNamespace

import pytest

from molecule.engine.protocol.events import RequestFailed
from molecule.engine.protocol.failures import Failure
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.worker.attempts import outage_detection


@pytest.mark.parametrize(
    ("code", "test_error", "expected"),
    [
        ("timeout", "", ""),
        ("timeout", "timed_out", "bank"),
        ("http_502", "", ""),
        ("http_502", "not_ready", "bank"),
        ("http_503", "", "bank"),
        ("http_500", "not_ready", ""),
    ],
)
async def test_the_connectors_test_decides_an_ambiguous_failure(code, test_error, expected):
    async def test(_name):
        if test_error:
            raise StepError(
                "down", error_class=ErrorClass.TRANSIENT_DEFINITE, error_code=test_error
            )

    bank = SimpleNamespace(connector=SimpleNamespace(type="http"))
    opened = SimpleNamespace(
        process=SimpleNamespace(
            connections={"bank": bank}, environment=SimpleNamespace(name="dev")
        ),
        credentials=SimpleNamespace(redact=lambda _, text: text),
        login_backoff=lambda *_, **__: None,
        test=test,
    )
    item = SimpleNamespace(step=SimpleNamespace(connections=("bank",)))
    event = RequestFailed(1, 0, 0, Failure(ErrorClass.TRANSIENT_UNKNOWN, code, "failed"), sent=True)
    assert await outage_detection.unreachable_connection(item, opened, event) == expected
