"""The JSON inputs of a dry run other than its documents."""

from typing import Any

import orjson
import pytest

from molecule.config import Limits
from molecule.rehearsal.case_files import read_run
from tests.unit.definition.builders import REGISTRY, assert_valid, with_steps
from tests.unit.rehearsal.case_runner import problems


@pytest.mark.parametrize(
    "value", ["a\x85b", "a\x7fb", "a\ufffeb", 9_007_199_254_740_993, {"k" * 2_000: [None, True]}]
)
def test_values_of_a_dry_run_are_taken_as_they_are(value: Any) -> None:
    process = assert_valid(
        with_steps("- {id: ask, type: http.request, connection: desk, path: /x}")
    )
    given = {"trigger": value, "answers": {"ask": {"status": 200, "body": value}}}
    case, faults = read_run(orjson.dumps(given), process, REGISTRY, Limits())
    assert faults == ()
    assert case.trigger == value
    assert case.answers["ask"]["body"] == value


def test_a_file_has_the_columns_that_it_has_in_a_cluster() -> None:
    case = """
        input: [{z: 1.50, a: 2}]
        expect: {documents: ["z,a\\r\\n1.50,2\\r\\n"]}
    """
    assert problems("- {id: rows, type: combine, format: csv}", case) == []
