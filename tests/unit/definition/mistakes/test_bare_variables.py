"""A variable without `${...}` in a template is refused."""

import pytest

from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from tests.fakes.target import registry


@pytest.mark.parametrize(
    ("text", "count"),
    [
        ("$execution.id", 1),
        ("${1} of $execution.id", 1),
        ("${$execution.id}", 0),
        ("$${$execution.id}", 0),
        ("$filter=price gt $5.00", 0),
    ],
)
def test_a_bare_variable_is_refused(text, count):
    process = (
        "molecule: 2\nprocess: p\nowner: a@example.com\ntrigger: {type: target.never}\n"
        f"steps: [{{id: m, type: message, value: {{ids: ['{text}']}}}}]"
    )
    result = lint({"processes/p.yaml": process.encode()}, registry(), Limits())
    assert result.suggestions == result.warnings == ()
    hint = 'write `${$execution.id}` to insert its value, or `${"$execution.id"}` to keep the text'
    expected = ("steps[0].value.ids[0]", hint)
    assert [(one.where, one.hint) for one in result.faults] == [expected] * count
