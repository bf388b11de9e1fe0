"""The output of `molecule process test`."""

from xml.etree import ElementTree as ET

from molecule.cli.authoring import run_tests

HELD = {
    "process": "orders",
    "name": "an order is stored",
    "file": "tests/orders.yaml",
    "line": 3,
    "problems": [],
    "crashes": 0,
}
FAILED = {
    **HELD,
    "name": "a late one is told",
    "line": 9,
    "problems": ["state: expected A, is B\nx"],
}


def test_cases_stand_below_their_process_with_what_is_wrong() -> None:
    result = run_tests.format_results([{**HELD, "crashes": 4}, FAILED])
    assert result.splitlines() == [
        "orders",
        "  ok    an order is stored (also with a crash at 4 points)",
        "  FAIL  a late one is told  [tests/orders.yaml:9]",
        "          state: expected A, is B",
        "          x",
        "2 cases, 1 failed",
    ]


def test_build_servers_read_the_same_as_xml() -> None:
    root = ET.fromstring(run_tests.junit_xml([HELD, FAILED]))
    (suite,) = root
    assert (suite.get("name"), suite.get("tests"), suite.get("failures")) == ("orders", "2", "1")
    held, failed = suite
    assert len(held) == 0
    assert failed[0].get("message") == "state: expected A, is B"
    assert failed[0].text == "state: expected A, is B\nx"


def test_control_characters_are_escaped_in_junit_xml() -> None:
    odd = {**FAILED, "name": "a\x1b[31m", "problems": ["state: \x00\nx"]}
    ((case,),) = ET.fromstring(run_tests.junit_xml([odd]))
    assert case.get("name") == "a\\x1b[31m"
    assert case[0].text == "state: \\x00\nx"


def test_control_characters_that_steps_quote_leave_the_xml_whole() -> None:
    result = run_tests.junit_xml([{**FAILED, "problems": ["ends as FAILED: \x1b[31m\0"]}])
    assert ET.fromstring(result)[0][0][0].text == "ends as FAILED: \\x1b[31m\\x00"
