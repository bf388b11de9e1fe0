"""JSON numbers keep their digits and their type when they are parsed, stored and written."""

import copy
import json
from collections import OrderedDict
from decimal import Decimal
from enum import StrEnum

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from molecule.model.codec import lossless_json
from molecule.model.codec.payload import canonical, decode_value, encode_value
from molecule.model.types.exact_number import ExactNumber, SpelledFloat
from molecule.model.types.typed_values import tagged, unwrapped

SHORT_NUMBERS = st.from_regex(r"-?(0|[1-9]0?)(\.[01]{1,7})?(e[-+]?0?[17])?", fullmatch=True)
NUMBERS = st.from_regex(r"-?(0|[1-9][0-9]{0,29})(\.[0-9]{1,30})?(e-?[0-9]{1,2})?", fullmatch=True)


@pytest.mark.parametrize(
    ("text", "kind"),
    [
        ("18446744073709551615", int),
        ("-9223372036854775808", int),
        ("18446744073709551616", ExactNumber),
        ("-9223372036854775809", ExactNumber),
        ("0.30000000000000004", float),
        ("2500.0", float),
        ("1e-7", float),
        ("0.700", SpelledFloat),
        ("-0.00001", SpelledFloat),
        ("15e2", SpelledFloat),
        ("1.10000000000000000000", SpelledFloat),
        ("10000000000000000.0", SpelledFloat),
        ("1e-400", ExactNumber),
        ('"costs 1.10, or 2e3 "', str),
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


@settings(derandomize=True, max_examples=300)
@given(st.lists(NUMBERS | SHORT_NUMBERS, max_size=3), st.sampled_from(["", " ", "\r\n\t"]))
def test_every_number_keeps_its_digits_whatever_surrounds_it(numbers, space):
    numbers = [number for number in numbers if number != "-0"]
    text = f"[{space}{f'{space},{space}'.join(numbers)}{space}]"
    stored = decode_value(encode_value(lossless_json.loads(text), in_order=True))
    assert lossless_json.dumps(stored).decode() == f"[{','.join(numbers)}]"


def test_a_key_has_sorted_fields_and_the_shortest_digits():
    text = b'{"z":1.10,"a":[2500.00]}'
    assert encode_value(lossless_json.loads(text)) == canonical(text) == b'{"a":[2500.0],"z":1.1}'
    assert lossless_json.canonical_json(lossless_json.loads(text)) == '{"a":[2500],"z":1.1}'


def test_a_copy_of_a_tagged_number_keeps_its_digits_and_its_type():
    number = copy.deepcopy(tagged(SpelledFloat("0.700"), "numeric"))
    assert repr(unwrapped(number)) == "(0.700, 'numeric')"


def test_other_subclasses_are_written_as_their_base_type():
    colour = StrEnum("Colour", {"RED": "red"})
    assert lossless_json.dumps(OrderedDict(a=[colour.RED])) == b'{"a":["red"]}'


def test_only_a_json_number_can_be_written_without_quotes():
    with pytest.raises(ValueError, match="not a JSON number"):
        ExactNumber('1, "admin": true')
