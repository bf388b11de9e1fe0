"""A setting that release 0.7.0 knows only for CSV is new for Excel."""

import pytest

from molecule.config import Limits
from molecule.definition.resources import new_fields


@pytest.mark.parametrize(
    ("settings", "names"),
    [
        ("format: csv, layout: {nulls: [x], date_format: DD.MM.YYYY}", []),
        ("format: csv, layout: {text_formulas: keep}", ["layout.text_formulas"]),
        ("format: excel, layout: {sheet: a, nulls: [x]}", ["format=excel with layout.nulls"]),
    ],
)
def test_a_layout(settings, names):
    files = {"processes/p.yaml": f"steps: [{{id: a, type: file.read, {settings}}}]".encode()}
    assert [one.name for one in new_fields.find(files, Limits(), newer_than=11)] == names


@pytest.mark.parametrize(("url", "count"), [("https://id/token", 0), ("https://id/token?p=a", 1)])
def test_a_token_url(url, count):
    files = {"environments/e.yaml": f"connections: {{crm: {{token_url: '{url}'}}}}".encode()}
    assert len(list(new_fields.find(files, Limits(), newer_than=11))) == count


@pytest.mark.parametrize(
    ("setting", "count"),
    [("base_url: 'https://crm.test'", 0), ("user: api.query", 0), ("test: /me", 1)],
)
def test_a_value_that_ends_like_a_new_field_is_not_new(setting, count):
    files = {"environments/e.yaml": f"connections: {{crm: {{{setting}}}}}".encode()}
    assert len(list(new_fields.find(files, Limits(), newer_than=11))) == count
