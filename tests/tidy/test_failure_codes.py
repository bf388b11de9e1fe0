"""Every error code in the source has an explanation."""

import pytest

from molecule.cluster.rules.data import key_claims, key_table_changes
from molecule.model import errors
from molecule.model.effect import ErrorClass
from molecule.model.runtime.failures import failure_codes
from tests.tidy import failure_codes as scanner
from tests.tidy.source import Source


def test_every_error_code_is_explained() -> None:
    found = scanner.codes()
    assert len(found) > 40
    unexplained = {
        code: path
        for code, path in found.items()
        if failure_codes.explain(code) is None and not code.endswith("*")
    }
    assert not unexplained, "explain them in molecule/model/runtime/failures/failure_codes.py"


def test_codes_with_a_computed_end_are_known_families() -> None:
    families = {code for code in scanner.codes() if code.endswith("*")}
    assert families == {"hl7_*", "http_*", "table_*"}
    for acknowledgement in ("ae", "ar", "ce", "cr"):
        assert failure_codes.explain(f"hl7_{acknowledgement}") is not None
    assert failure_codes.explain("http_503") == failure_codes.EXPLANATIONS["http_*"]
    assert failure_codes.explain("http_get") is None
    for answer in (key_table_changes.CONFLICT, key_table_changes.TAKEN, key_table_changes.MISSING):
        assert failure_codes.explain(f"table_{answer}") is not None
    assert key_claims.DUPLICATE not in failure_codes.EXPLANATIONS, "a duplicate is not an error"


@pytest.mark.parametrize("error_class", list(ErrorClass))
def test_error_classes_are_explained_because_they_are_default_codes(
    error_class: ErrorClass,
) -> None:
    assert errors.StepError("x", error_class=error_class).error_code == error_class.value
    assert failure_codes.explain(error_class.value) is not None


@pytest.mark.parametrize(
    "text",
    [
        'raise StepError("x", error_class=C, error_code="new")',
        'NEW = "new"\nfail(error_code=NEW)',
        'Failure(C, "new", "x")',
        'self._abort("new")',
        'transient_error("x", "new")',
        'report.error_code = "new"',
        'def no(code, text):\n    return E(text, error_code=code)\nno("new", "x")',
        'def no(code):\n    return E(error_code=code)\nno("new" if a else "new")',
    ],
)
def test_a_planted_code_is_found(text: str) -> None:
    assert set(scanner.codes((Source("molecule/steps/x.py", text),))) == {"new"}
