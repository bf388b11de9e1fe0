"""Any document encodes to the bytes of its tagged form and decodes to itself."""

import orjson
from hypothesis import given
from hypothesis import strategies as st

from molecule.model.codec import payload
from molecule.model.document import DocumentRef, Stored

_TEXTS = st.sampled_from(["$bytes", "$map", "a", '"$', "\\", "ä"]) | st.text(max_size=3)
_STORED = st.builds(
    Stored, _TEXTS, st.lists(st.builds(DocumentRef, _TEXTS, st.integers(0, 9)), max_size=2)
)
_VALUES = st.recursive(
    _STORED | st.none() | st.booleans() | st.integers(-5, 5) | _TEXTS | st.binary(max_size=3),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(_TEXTS, inner, max_size=3),
    max_leaves=8,
)


@given(_VALUES)
def test_a_value_comes_back_as_it_was(value: object) -> None:
    encoded = payload.encode_value(value)
    # What the short way must not differ from.
    marked = payload._escaped(value)
    assert encoded == orjson.dumps(marked, option=orjson.OPT_SORT_KEYS)
    assert payload.decode_value(encoded) == value


def test_an_escaped_mark_is_a_mark() -> None:
    assert payload.decode_value(b'{"\\u0024bytes":"aGk="}') == b"hi"


@given(st.lists(_VALUES, max_size=3), st.booleans())
def test_values_encode_together_as_they_do_alone(values: list[object], in_order: bool) -> None:
    alone = [payload.encode_value(value, in_order=in_order) for value in values]
    assert list(payload.encode_each(values, in_order=in_order)) == alone
