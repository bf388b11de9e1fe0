"""The repository has no unsafe code, unfinished work or machine-specific paths."""

from pathlib import Path

import pytest

from tests.tidy import refused
from tests.tidy.source import ROOT, Source, assert_none, sources, tracked

MAY_USE_PICKLE = ("tests/adapters/", "tests/unit/raft/")
"""Tests that send pickles to see them rejected, or compare with the library that uses them."""

MARK = "TO" + "DO"


def sample(text: str) -> list[Source]:
    return [Source("molecule/x.py", text)]


def test_nothing_loads_code_from_data_and_nothing_forks() -> None:
    assert_none(
        refused.module_violations(
            sources("molecule", "chaos", "tools"), refused.UNSAFE_MODULES | refused.FORKING_MODULES
        )
    )
    others = [each for each in sources("tests") if not each.path.startswith(MAY_USE_PICKLE)]
    assert_none(refused.module_violations(others, refused.UNSAFE_MODULES))


def test_tests_load_no_main_module_of_a_node() -> None:
    tests = [each for each in sources("tests") if not each.path.startswith("tests/bench/")]
    assert_none(refused.process_violations(tests, refused.NODE_PROCESSES))
    found = refused.process_violations(
        sample("from molecule.worker import __main__ as worker\n"), refused.NODE_PROCESSES
    )
    assert len(found) == 1


def test_the_product_has_no_unsafe_statements() -> None:
    assert_none(refused.statement_violations(sources("molecule")))


def test_unit_and_property_tests_do_not_sleep() -> None:
    assert_none(
        refused.sleep_violations(sources("tests/unit", "tests/properties", "tests/components"))
    )


def test_no_file_is_unfinished_or_tied_to_a_machine() -> None:
    checkout_parent = str(ROOT.parent)
    found = [
        violation
        for path in tracked()
        if Path(path).suffix not in {".gz", ".png", ".svg"}
        and not path.startswith("molecule/wire/")
        for violation in refused.text_violations(
            path,
            (ROOT / path).read_text(encoding="utf-8", errors="replace"),
            checkout_parent=checkout_parent,
        )
    ]
    assert_none(found)


def test_the_lock_names_no_index() -> None:
    assert "://" not in (ROOT / "requirements.lock").read_text(encoding="utf-8")


@pytest.mark.parametrize("text", ["import pickle", "from pickle import loads"])
def test_the_rule_finds_an_unsafe_module(text: str) -> None:
    assert refused.module_violations(sample(text), refused.UNSAFE_MODULES)


@pytest.mark.parametrize(
    "text",
    [
        "assert x",
        "asyncio.create_task(work())",
        "loop.create_task(work())",
        "time.sleep(1)",
        "try:\n    x()\nexcept* A:\n    raise B",
    ],
)
def test_the_rule_finds_an_unsafe_statement(text: str) -> None:
    assert refused.statement_violations(sample(text))


def test_a_task_of_a_group_is_allowed() -> None:
    assert refused.statement_violations(sample("group.create_task(work())")) == []


@pytest.mark.parametrize("text", ["await asyncio.sleep(0.1)", "sleep(1)", "anyio.sleep(some)"])
def test_the_rule_finds_a_sleep(text: str) -> None:
    assert refused.sleep_violations(sample(f"async def f():\n    {text}"))


def test_sleep_zero_is_allowed() -> None:
    assert refused.sleep_violations(sample("async def f():\n    await asyncio.sleep(0)")) == []


@pytest.mark.parametrize(
    "line",
    [
        f"# {MARK}: later",
        "raise NotImplemented" + "Error",
        "x = y  # type: " + "ignore",
        "x = y  # no" + "qa",
        "--index-url=" + "https://example.com/simple",
        '"resolved": "' + 'https://example.com/x.tgz"',
        "cd /ho" + "me/alice/molecule",
        "see /build/area/molecule/x",
    ],
)
def test_the_rule_finds_a_planted_line(line: str) -> None:
    assert refused.text_violations(
        "molecule/x.py", f"x = 1\n{line}\n", checkout_parent="/build/area"
    )


@pytest.mark.parametrize(
    "line",
    [
        "x = y  # type: ignore[attr-defined]",
        "uv pip compile --no-emit-index-url",
        "/tmp/example/data",
    ],
)
def test_the_rule_lets_an_innocent_line_pass(line: str) -> None:
    assert refused.text_violations("molecule/x.py", line, checkout_parent="/tmp") == []
