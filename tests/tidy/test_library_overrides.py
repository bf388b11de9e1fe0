"""Each library in the contributors' table of overrides has an upper bound and existing tests."""

import re
import sys
import tomllib
from itertools import chain

from packaging.requirements import Requirement

from tests.tidy.source import ROOT


def table_column(index: int) -> list[str]:
    page = (ROOT / "docs" / "contributing.md").read_text(encoding="utf-8")
    section = page.partition("## Library overrides\n")[2].partition("\n#")[0]
    cells = [line.split("|")[index] for line in section.splitlines() if line.startswith("| `")]
    names = [re.findall(r"`([^`]+)`", cell) for cell in cells]
    assert names
    assert all(names)
    return list(chain(*names))


def test_each_overridden_library_has_an_upper_bound() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    declared = chain(project["dependencies"], *project["optional-dependencies"].values())
    bounded = {
        requirement.name
        for requirement in map(Requirement, declared)
        if any(each.operator in ("<", "==") for each in requirement.specifier)
    }
    assert not set(table_column(1)) - bounded - sys.stdlib_module_names


def test_the_tests_of_each_override_exist() -> None:
    files = {path.stem for path in (ROOT / "tests").rglob("test_*.py")}
    assert not set(table_column(3)) - files
