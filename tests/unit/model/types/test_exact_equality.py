"""Rows keep properties that Python considers equal, such as 1, 1.0 and true, apart."""

import pytest

from molecule.data.rows.row_batches import Rows
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.types.exact_equality import ExactKey
from molecule.model.types.exact_number import ExactNumber


@pytest.mark.parametrize("values", [(1, 1.0, True), (False, 0), ("1", ExactNumber("1"))])
def test_each_row_keeps_the_type_of_its_property(values):
    given = [Document(str(at), {}, properties={"p": [one]}) for at, one in enumerate(values)]
    joined = Rows.concat([Rows.of_documents([one]) for one in given])
    for rows in (Rows.of_documents(given), joined):
        assert [type(one.properties["p"][0]) for one in rows.documents()] == list(map(type, values))


def test_variables_are_shared_only_if_their_types_agree():
    assert ExactKey(Names(parent={"a": 1})) == ExactKey(Names(parent={"a": 1}))
    assert ExactKey(Names(parent={"a": 1})) != ExactKey(Names(parent={"a": True}))
