"""The expressions that the console's condition form writes give the right result at run time."""

import json
from pathlib import Path
from typing import Any

import pytest

from molecule.config import Limits
from molecule.expression.engine_factory import create_engine
from molecule.expression.expression import compile_one
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId

_CASES = Path(__file__).parents[3] / "console/src/designer/forms/conditions/cases.json"
CASES = json.loads(_CASES.read_text(encoding="utf-8"))
ENGINE = create_engine("test", Limits())


def holds(source: str, value: dict[str, Any]) -> bool:
    return compile_one(source, ENGINE).is_true(Document(DocumentId("0"), value), Names())


@pytest.mark.parametrize("case", CASES, ids=lambda case: f"{case['operator']} {case['value']}")
def test_a_rule_handles_text_and_empty_fields(case: dict[str, Any]) -> None:
    for source in {case["source"], case.get("alias", case["source"])}:
        for expected, values in ((True, case["true_for"]), (False, case["false_for"])):
            for value in values:
                assert holds(source, {"x": value}) is expected, value
        for document in ({}, {"x": None}, {"x": ""}):
            assert holds(source, document) is case["if_empty"], document


def test_a_number_rule_fails_the_document_if_the_text_is_not_a_number() -> None:
    (source,) = (case["source"] for case in CASES if case["operator"] == "is more than")
    with pytest.raises(StepError, match="many"):
        holds(source, {"x": "many"})
