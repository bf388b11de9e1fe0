"""Lint points out the defaults of language version 1 that give no warning at run time."""

import pytest

from molecule.component.registry import built_in_components
from molecule.config import Limits
from molecule.definition.authoring.lint import lint


@pytest.mark.parametrize(
    ("version", "fields", "lines"), [(1, "", [5]), (1, "layout: {types: values}", []), (2, "", [])]
)
def test_an_untyped_parquet_file_is_pointed_out_unless_it_was_chosen(version, fields, lines):
    text = (
        f"molecule: {version}\nprocess: p\nowner: o@example.com\nsteps:\n"
        f"  - {{id: file, type: combine, format: parquet, {fields}}}\n"
    )
    result = lint({"processes/p.yaml": text.encode()}, built_in_components(), Limits())
    assert result.faults == ()
    assert [one.line for one in result.suggestions if "layout.types: values" in one.what] == lines
