"""Check that every guarantee in the execution contract is mapped to tests that exist.

The mapping is `guarantees.toml`. Whether a listed test really covers its guarantee is left to
review.
"""

import re
import tomllib
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path

from tests.tidy.source import ROOT, assert_none

CONTRACT = ROOT / "docs" / "internals" / "execution-contract.md"
MAPPING = Path(__file__).with_name("guarantees.toml")
SUMMARY = "Summary"
GUARANTEE = re.compile(r"\* \*\*([A-Z]+-\d+)\*\* ")


def missing_tests(mapping: Mapping[str, Sequence[str]]) -> list[str]:
    """Report entries that list no test, and listed tests that do not exist."""
    problems = []
    for guarantee, tests in mapping.items():
        if not tests:
            problems.append(f"{guarantee}: lists no test")
        problems += [f"{guarantee}: {test} does not exist" for test in tests if not _exists(test)]
    return problems


def _exists(test: str) -> bool:
    path, _, function = test.partition("::")
    file = ROOT / path
    if not file.is_file():
        return False
    definition = re.compile(rf"^(?:async )?def {re.escape(function)}\(", re.MULTILINE)
    return not function or definition.search(file.read_text(encoding="utf-8")) is not None


def coverage_gaps(contract: str, mapped: Collection[str]) -> list[str]:
    """Report bullets and sections without an ID, and IDs that are duplicated or on one side."""
    problems = []
    ids: Counter[str] = Counter()
    for section in re.split(r"^## ", contract, flags=re.MULTILINE)[1:]:
        heading, *lines = section.splitlines()
        if heading == SUMMARY:
            continue
        bullets = [line for line in lines if line.startswith(("* ", "- "))]
        if not bullets:
            problems.append(f"section without a guarantee: {heading}")
        for bullet in bullets:
            if match := GUARANTEE.match(bullet):
                ids[match[1]] += 1
            else:
                problems.append(f"guarantee without an ID: {bullet}")
    problems += [f"{name}: used {count} times" for name, count in ids.items() if count > 1]
    problems += [f"{name}: not in {MAPPING.name}" for name in ids if name not in mapped]
    problems += [f"{name}: not in the contract" for name in mapped if name not in ids]
    return problems


def _mapping() -> dict[str, dict[str, list[str]]]:
    return tomllib.loads(MAPPING.read_text(encoding="utf-8"))


def test_every_mapped_test_exists() -> None:
    assert_none([problem for table in _mapping().values() for problem in missing_tests(table)])


def test_every_guarantee_is_mapped() -> None:
    assert_none(coverage_gaps(CONTRACT.read_text(encoding="utf-8"), _mapping()["contract"]))


def test_coverage_gaps_are_reported() -> None:
    contract = "## A\n\n* **A-1** x\n* **A-1** y\n* **A-2** z\n* no ID\n\n## B\n\nProse only.\n"
    assert coverage_gaps(contract, ["A-1", "A-3"]) == [
        "guarantee without an ID: * no ID",
        "section without a guarantee: B",
        "A-1: used 2 times",
        "A-2: not in guarantees.toml",
        "A-3: not in the contract",
    ]


def test_missing_tests_are_reported() -> None:
    here = Path(__file__).relative_to(ROOT).as_posix()
    mapping = {
        "A-1": [f"{here}::test_gone"],
        "A-2": ["tests/gone.py"],
        "A-3": [],
        "A-4": [here, f"{here}::test_missing_tests_are_reported"],
    }
    assert [problem.split(":")[0] for problem in missing_tests(mapping)] == ["A-1", "A-2", "A-3"]
