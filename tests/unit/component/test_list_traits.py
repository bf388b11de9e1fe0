"""Extensions declare how they treat a list without the base class."""

from types import SimpleNamespace

import pytest

from molecule.component.list_traits import traits_of


@pytest.mark.parametrize("name", ["writes_jointly", "runs_when_empty", "carries_state"])
def test_a_released_attribute_needs_no_base_class(name):
    assert getattr(traits_of(SimpleNamespace(**{name: True})), name) is True
    assert getattr(traits_of(object()), name) is False


def test_an_extension_may_use_a_newer_name_for_something_else():
    assert not traits_of(SimpleNamespace(needs_all_rows=True)).needs_all_rows
