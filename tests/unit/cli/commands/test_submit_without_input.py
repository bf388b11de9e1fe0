"""An omitted input is one empty document, whereas an empty list stays empty."""

import json
from pathlib import Path

import pytest

from molecule.api.schemas.requests import SubmitBody


@pytest.mark.parametrize(("arguments", "documents"), [((), [{}]), (("-f", "none.json"), [])])
def test_the_command(shell, arguments, documents):
    Path("none.json").write_text("[]")
    result = shell.run("execution", "submit", "echo", "--wait", "5s", "-o", "json", *arguments)
    assert [each["value"] for each in json.loads(result.stdout)["documents"]] == documents


@pytest.mark.parametrize(
    ("fields", "values"), [({}, [{}]), ({"documents": []}, []), ({"input": None}, [None])]
)
def test_the_rest_body(fields, values):
    assert SubmitBody.model_validate({"process": "load", **fields}).values == values
