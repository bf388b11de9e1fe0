"""Test cases for processes that dispatch other processes."""

from tests.unit.rehearsal.case_runner import problems

START = "- {id: start, type: dispatch, process: 'prices-${region}'%s}"


def test_a_dispatch_is_listed_as_an_effect() -> None:
    case = """
        input: [{region: north}, {region: south}]
        expect:
          effects:
            - {step: start, target: start prices-north}
            - {step: start, target: start prices-south}
    """
    assert problems(START % "", case) == []
    assert problems(START % "", case, everywhere=True) == []


def test_the_case_says_what_it_waits_for() -> None:
    case = "input: [{region: north}]\nanswers: {start: %s}\nexpect: %s"
    steps = START % ", wait: true, output: {into: price}"
    expected = "{documents: [{region: north, price: {total: 5}}]}"
    assert problems(steps, case % ("[[{total: 5}]]", expected)) == []
    failed = "{error: permanent, code: too_dear}"
    assert problems(steps, case % (failed, "{error: too_dear}")) == []


def test_without_an_answer_it_says_what_to_write() -> None:
    (result,) = problems(START % ", wait: true", "input: [{region: north}]\nexpect: {}")
    assert result.splitlines() == [
        "start starts prices-north and waits for its result; add",
        "  answers:",
        "    start: [[{name: value}]]",
    ]
