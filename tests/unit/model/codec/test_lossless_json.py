"""JSON numbers keep their digits and their type when they are parsed, stored and written."""

import json
from collections import OrderedDict
from decimal import Decimal
from enum import StrEnum

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from molecule.model.codec import lossless_json
from molecule.model.codec.payload import decode_value, encode_value
from molecule.model.types.exact_number import ExactNumber

NUMBERS = st.from_regex(r"-?(0|[1-9][0-9]{0,29})(\.[0-9]{1,30})?(e-?[0-9]{1,2})?", fullmatch=True)


@pytest.mark.parametrize(
    ("text", "kind"),
    [
        ("18446744073709551615", int),
        ("-9223372036854775808", int),
        ("18446744073709551616", ExactNumber),
        ("-9223372036854775809", ExactNumber),
        ("0.30000000000000004", float),
        ("9007199254740993.0", ExactNumber),
        ("12345678901234567.89", ExactNumber),
        ('"12345678901234567890123"', str),
        ('"release 1.2.3.4.5.6.7.8.9.10, 000000000000000000000000001"', str),
    ],
)
def test_a_value_is_written_as_it_was_read(text, kind):
    value = lossless_json.loads(text.encode())
    assert type(value) is kind
    assert lossless_json.dumps(value).decode() == text


@settings(derandomize=True, max_examples=100)
@given(st.lists(NUMBERS, max_size=4))
def test_every_number_keeps_its_value_through_storage(numbers):
    value = lossless_json.loads(f"[{', '.join(numbers)}]".encode())
    stored = decode_value(encode_value({"numbers": value, "content": b"x"}))
    written = json.loads(lossless_json.dumps(stored["numbers"]), parse_float=Decimal)
    assert written == [Decimal(number) for number in numbers]


def test_other_subclasses_are_written_as_their_base_type():
    colour = StrEnum("Colour", {"RED": "red"})
    assert lossless_json.dumps(OrderedDict(a=[colour.RED])) == b'{"a":["red"]}'


def test_only_a_json_number_can_be_written_without_quotes():
    with pytest.raises(ValueError, match="not a JSON number"):
        ExactNumber('1, "admin": true')
