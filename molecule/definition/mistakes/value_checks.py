"""Find the operators and functions whose operands, in sample documents, defeat their purpose."""

import re
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from decimal import Decimal
from functools import cached_property
from typing import Any, Final

from molecule.definition.mistakes.absent_fields import Reader
from molecule.definition.mistakes.comparisons import Comparisons
from molecule.definition.mistakes.expression_forms import is_in_milliseconds
from molecule.definition.mistakes.observed_terms import (
    UNKNOWN,
    Matches,
    Visit,
    is_number,
    items_of,
)
from molecule.definition.mistakes.settings import Mistake, Use
from molecule.definition.mistakes.terms import (
    bare,
    is_literal,
    is_operator,
    quoted_name,
    text_of,
    with_literal,
)
from molecule.definition.mistakes.value_tests import (
    all_present,
    differs_in_case,
    ends_at_third,
    folded,
    is_false_flag,
    is_flag,
    is_in_seconds,
    rounds_down_at_tie,
    sorts_wrongly,
    splits_before_spaces,
)
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.expression.evaluator.arithmetic import to_number
from molecule.expression.evaluator.values import is_empty
from molecule.expression.source_tree import Form, Term, walk

_PLURAL: Final = re.compile(r"(?i)(?:[^su]s|skus|list)$")
_TOTALS: Final = ("$sum", "$average", "$min", "$max")

_Found = Iterator[tuple[str, str]]


class ValueChecks:
    """Checks one expression, given the visits of its terms and its result for each document."""

    def __init__(self, reader: Reader, visits: Mapping[Term, list[Visit]]) -> None:
        self._reader, self._visits = reader, visits
        self._comparisons = Comparisons(reader.source, visits)

    def mistakes(self, results: Sequence[Any]) -> Iterator[Mistake]:
        """Yield the mistakes."""
        setting, tree = self._reader.setting, bare(self._reader.tree)
        for term, visits in self._visits.items():
            for what, hint in self._of_term(term, [one.operands for one in visits]):
                yield Mistake(WarningCode.MISREAD_EXPRESSION, what, hint)
            if term.form is Form.OBJECT:
                for at in range(1, len(term.operands), 2):
                    values = [one.operands[at] for one in visits]
                    yield from self._of_field(term.operands[at], values, term.operands[at - 1].text)
        if setting.use is Use.ORDER:
            for what, hint in self._of_order(tree, results, "add `as: number` to the sort key"):
                yield Mistake(WarningCode.MISREAD_EXPRESSION, what, hint)
        elif setting.use is Use.EXTREME:
            for what, hint in self._comparisons.of_order(tree, results):
                yield Mistake(WarningCode.MISREAD_EXPRESSION, what, hint)
        elif setting.use is Use.FIELD and len(setting.keys) > 1 and "[]" not in setting.name:
            is_mapping = setting.parts[0] is setting.value
            yield from self._of_field(tree, results, setting.name, is_mapping=is_mapping)

    def _text(self, term: Term) -> str:
        return text_of(bare(term), self._reader.source)

    @cached_property
    def _mentions(self) -> Counter[str]:
        return Counter(self._text(term) for term in walk(self._reader.tree) if term == bare(term))

    def _is_only_test(self, term: Term) -> bool:
        """Return whether nothing else in the expression can allow for the term's other values."""
        return self._mentions[self._text(term)] == 1

    def _of_field(
        self, term: Term, values: Sequence[Any], key: str, *, is_mapping: bool = False
    ) -> Iterator[Mistake]:
        matches = [one for one in values if isinstance(one, Matches)]
        # A path through one item is usual for EDI and XML, so only other signs make it a list.
        text = self._text(term)
        is_plural = _PLURAL.search(key) is not None or text.startswith("$map") or ".{" in text
        # A predicate that selects one item is a usual lookup, unless the field's name is a plural.
        is_plural |= text.startswith("$filter") and not text.endswith("]")
        is_lookup = _PLURAL.search(key) is None and not text.startswith("$filter")
        is_list = any(
            len(one) > 1 or (one and is_plural and not (one.is_filtered and is_lookup))
            for one in matches
        )
        if is_list and "[]" not in text:
            what = f"{text} is a list only if it has several items"
            listed = f'name the field "{key}[]"' if is_mapping else f"write $list({text})"
            hint = f"{listed} for a list, or select one item with [0]"
            if any(isinstance(x.variables["$$"], list) for x in self._visits.get(term, ())):
                hint = f"the document is a list, so `split` it first, or {listed}"
            yield Mistake(WarningCode.VARYING_RESULT, what, hint)

    def _of_term(self, term: Term, visits: list[tuple[Any, ...]]) -> _Found:
        if term.form is Form.CALL:
            yield from self._of_call(term, visits)
        elif is_operator(term, "["):
            yield from self._of_selection(term, visits)
        elif is_operator(term, "^"):
            hint = f"write $number({self._text(term.operands[1])})"
            for keys in visits:
                yield from self._of_order(term.operands[1], keys, hint)
        elif is_operator(term, "?", "and", "or", "?:", "??"):
            yield from self._of_test(term, term.operands[0], [one[0] for one in visits])
        elif is_operator(term, "=", "!=", "in", "<", "<=", ">", ">=", "+", "-", "*", "/", "&"):
            if is_operator(term, "=", "!=", "<", "<=", ">", ">="):
                yield from self._comparisons.of_operator(term)
            for side in (0, 1):
                own, other = [one[side] for one in visits], [one[1 - side] for one in visits]
                if not is_literal(bare(term.operands[side])):
                    yield from self._of_operand(term, side, own, other)

    def _of_selection(self, term: Term, visits: list[tuple[Any, ...]]) -> _Found:
        owner, predicate = term.operands
        written = self._text(term)
        if predicate.form is Form.NAME and all_present(
            [x for one in visits for x in one], is_number
        ):
            hint = f"write a comparison, as in {self._text(owner)}[{self._text(predicate)} > 0]"
            yield f"{written} selects by position, because {predicate.text} is a number", hint
        elif (predicate.form, predicate.text) == (Form.NUMBER, "1"):
            is_short = any(isinstance(x[0], list) and len(x[0]) == 1 for x in visits)
            if is_short and self._is_only_test(owner) and "??" not in self._reader.source:
                yield f"{written} is the second item, which a document lacks", "the first is [0]"
        if predicate.form is Form.NUMBER:
            values = [one[0] for one in visits]
            # XML has a single value where a list has one item, and `[0]` is right for both.
            if predicate.text != "0" and all_present(values, lambda one: isinstance(one, str)):
                hint = f"write $substring({self._text(owner)}, {predicate.text}, 1)"
                yield f"{written} selects no character of a string", hint

    def _of_operand(self, term: Term, side: int, own: list[Any], other: list[Any]) -> _Found:
        symbol, name = term.text, self._text(term.operands[side])
        is_only_use = self._is_only_test(term.operands[side])
        if is_in_milliseconds(term.operands[1 - side]) and all_present(own, is_in_seconds):
            if symbol != "&":
                yield f"{name} seems to be in seconds, and not milliseconds", f"write {name} * 1000"
        elif symbol == "&" and (kinds := {type(x) for x in own if isinstance(x, dict | list)}):
            is_object = any(issubclass(kind, dict) for kind in kinds)
            hint = "select one of its fields" if is_object else f'write $join({name}, ", ")'
            yield f"{name} is no single value, and & writes it as JSON", hint
        elif symbol == "&":
            return
        elif symbol == "in":
            if side == 0:
                listed = [item for one in other for item in items_of(one)]
                yield from self._of_equality(term, side, own, listed)
            elif all_present(
                [x for one in own for x in items_of(one)], lambda x: isinstance(x, dict)
            ):
                if all_present(other, lambda one: type(one) in (str, Decimal)):
                    yield f"{name} holds objects, and no single values", f"write {name}.FIELD"
            elif any(
                isinstance(a, str) and isinstance(b, str) and b in a != b
                for a, b in zip(own, other, strict=True)
            ):
                hint = f"write $contains({name}, {self._text(term.operands[0])})"
                yield f"{name} is a string, and `in` searches only lists", hint
        elif symbol in ("=", "!="):
            yield from self._of_equality(term, side, own, other)
            if with_literal(term) and is_only_use:
                yield from self._of_emptiness(term, name, own, other[0])
        elif symbol in ("+", "-", "*", "/") or all_present(other, is_number):
            if all_present(own, lambda one: isinstance(one, str) and to_number(one) is None):
                hint = "join strings with &" if symbol == "+" else "read it with $parse_decimal"
                yield f"{name} is a string that is no number, but {symbol} needs one", hint
            elif any(isinstance(one, list) for one in own):
                hint = "calculate for each item, as in lines.(price * quantity)"
                yield f"{name} is a list, but {symbol} needs one number", hint
            elif symbol in ("+", "-") and is_only_use and self._lacks_addend(term, side):
                what = f"{name} is empty in a document, so {self._text(term)} is empty too"
                yield what, f"write ({name} ?? 0)"
        else:
            pairs = dict.fromkeys(
                x for x in zip(own, other, strict=True) if type(x[0]) is type(x[1]) is str
            )
            for pair in pairs:
                hint = f"write $number({name}), and compare it with a number"
                yield from self._of_order(term.operands[side], pair, hint)

    def _lacks_addend(self, term: Term, side: int) -> bool:
        visits = (one.operands for one in self._visits[term])
        is_field = bare(term.operands[side]).form is Form.NAME or is_operator(
            term.operands[side], "."
        )
        has_other = not is_literal(term.operands[1 - side])
        is_lacking = any(is_empty(x[side]) and not is_empty(x[1 - side]) for x in visits)
        return is_field and has_other and is_lacking

    def _of_order(self, term: Term, values: Sequence[Any], hint: str) -> _Found:
        what = f"{self._text(term)} is a string, and is ordered character by character"
        if sorts_wrongly(values):
            yield what, hint
        else:
            yield from self._comparisons.of_order(term, values)

    def _of_equality(self, term: Term, side: int, own: list[Any], other: list[Any]) -> _Found:
        name, value = self._text(term.operands[side]), self._text(term.operands[1 - side])
        if not self._is_only_alternative(term, side):
            return
        is_scalar = all_present(other, lambda one: type(one) in (str, Decimal, bool))
        if is_scalar and any(isinstance(one, list) for one in own):
            hint = f"write {value} in {name}, or `split` the list to test each item"
            yield f"{name} is a list, so it never equals {value}", hint
        elif is_scalar and all_present(own, lambda one: isinstance(one, dict)):
            yield f"{name} is an object, so it never equals {value}", "compare one of its fields"
        elif value == '"null"' and None in own:
            yield f'{name} is null, which is not the string "null"', "remove the quotes"
        elif all_present(own, lambda one: isinstance(one, bool)):
            is_unlike = all_present(other, lambda one: is_number(one) or isinstance(one, str))
            if is_unlike and not any(map(_spells_boolean, other)):
                yield f"{name} is a boolean, so it never equals {value}", "write true or false"
        elif all_present(other, lambda one: isinstance(one, bool)):
            if all_present(own, is_flag) and not any(map(_spells_boolean, own)):
                hint = 'compare it with a string, such as "Y" or "1"'
                yield f"{name} is a string, so it never equals {value}", hint
            elif all_present(own, is_number):
                yield f"{name} is a number, so it never equals {value}", "compare it with 1 or 0"
        elif term.text == "in" or with_literal(term):
            strings, wanted = ({x for x in one if isinstance(x, str)} for one in (own, other))
            if {folded(one) for one in strings - wanted} & set(map(folded, wanted - strings)):
                what = f"{name} has a value that differs from {value} only in case or spaces"
                yield what, f"correct the string, or compare $lowercase($trim({name}))"

    def _is_only_alternative(self, comparison: Term, side: int) -> bool:
        """Return False for a field that is compared in several forms, as in `a = 1 or a = "1"`."""
        name, forms = self._text(comparison.operands[side]), set()
        for term in walk(self._reader.tree):
            if term.form is Form.CALL and term.text == "$type":
                return False
            sides = with_literal(term) if is_operator(term, "=", "!=") else None
            if sides and self._text(sides[0]) == name and sides[1].text not in ("", "null"):
                forms.add((sides[1].form, sides[1].text))
        kinds, texts = {form for form, _ in forms}, {folded(text) for _, text in forms}
        return len(kinds) <= 1 and len(texts) == len(forms)

    def _of_emptiness(self, term: Term, name: str, own: list[Any], literal: Any) -> _Found:
        if literal is not None and literal != "":
            return
        written, has_empty = self._text(term), any(map(is_empty, own))
        if [] in own:
            what = f"{name} is an empty list in a document, which {written} does not test"
            yield what, f"compare $count({name}) with 0"
        elif has_empty != ("" in own) and has_empty == (literal == ""):
            actual = "null or missing" if has_empty else "an empty string"
            hint = f'write ({name} ?? "") {term.text} "" to cover both'
            yield f"{name} is {actual} in a document, which {written} does not test", hint

    def _of_test(self, term: Term, tested: Term, values: list[Any]) -> _Found:
        name = self._text(tested)
        if term.text in ("??", "$exists"):
            is_plain_default = term.text == "??" and self._text(term.operands[1]) in ("null", '""')
            # A mapping may tell a missing field from an empty string on purpose.
            is_condition = self._reader.setting.keys[-1] in ("if", "when")
            is_always_set = is_condition or not any(is_empty(x) or x is UNKNOWN for x in values)
            is_guard = self._mentions[name] > 1 + (self._reader.source.count(f"? {name} "))
            if not is_always_set or is_plain_default or is_guard:
                return
            what = f'{name} is "" or [] in a document, which {term.text} takes for a value'
            if "" in values:
                test = f'write ({name} ?? "") != ""'
                yield what, "write ?: instead" if term.text == "??" else test
            elif [] in values and term.text == "$exists":
                yield what, f"write $count({name}) > 0"
        elif term.text != "?:" and all_present(values, is_flag):
            what = f'{name} is a string, and any string such as "false" counts as true'
            if any(map(is_false_flag, values)):
                yield what, f'compare it, as in {name} = "true"'

    def _of_call(self, term: Term, visits: list[tuple[Any, ...]]) -> _Found:
        argument, values = bare(term.operands[0]), [one[0] for one in visits]
        name, function = self._text(argument), term.text
        contexts = self._visits.get(argument, ()) if argument.form is Form.NAME else ()
        is_top_level = name == "$" or any(x.variables["$$"] is x.operands[0] for x in contexts)
        if function in ("$exists", "$not", "$boolean"):
            yield from self._of_test(term, argument, values)
        elif function in _TOTALS and is_top_level and all_present(values, is_number):
            what = f"{name} is one number, because an expression sees one document at a time"
            yield what, f"use the `aggregate` step instead of {function}"
        elif (
            function == "$count"
            and is_top_level
            and all_present(values, lambda x: isinstance(x, str))
        ):
            yield f"{name} is a string, so $count gives 1", f"write $length({name})"
        elif (
            function == "$count"
            and name == "$"
            and all_present(values, lambda x: isinstance(x, dict))
        ):
            what = "$count($) is 1, because an expression sees one document at a time"
            yield what, "use the `aggregate` step to count documents"
        elif function == "$substring" and all(map(ends_at_third, visits)):
            what = f"the third argument of {self._text(term)} reaches beyond the string"
            yield what, "give the length, and not the end position"
        elif function == "$contains" and any(map(differs_in_case, visits)):
            what = f"{name} has the text that $contains searches for, but in another case"
            yield what, f"search in $lowercase({name}), or use /TEXT/i"
        elif function == "$sort" and len(term.operands) == 1:
            for value in values:
                yield from self._of_order(argument, items_of(value), f"write {name}.$number()")
        elif function == "$round" and any(map(rounds_down_at_tie, visits)):
            what = f"{self._text(term)} rounds a tie to the even digit, and so not always up"
            yield what, "write $round_half_up for commercial rounding"
        elif function == "$split" and any(map(splits_before_spaces, visits)):
            if "$trim" not in self._reader.source and "$number" not in self._reader.source:
                yield f"the parts of {name} keep a leading space", "add .$trim($) after the $split"
        elif function == "$fromMillis" and all_present(values, is_in_seconds):
            yield f"{name} seems to be in seconds, and gives a day in 1970", f"write {name} * 1000"


def quoted_fields(reader: Reader, is_field: Callable[[str], bool]) -> Iterator[Mistake]:
    """Yield a mistake for each string that is output, and that is the name of a field."""
    outputs = [bare(reader.tree)]
    for term in walk(reader.tree):
        if is_operator(term, "&", "<", "<=", ">", ">="):
            outputs += term.operands
        elif term.form is Form.OBJECT:
            outputs += term.operands[1::2]
        elif term.form is Form.CALL and term.text not in ("$table", "$cached"):
            outputs += term.operands[:1]
    for term in outputs:
        if term.form is Form.STRING and is_field(term.text):
            what = f'"{term.text}" is a string, but the input has a field of that name'
            hint = f"write {quoted_name(term.text)} to read the field"
            yield Mistake(WarningCode.LITERAL_EXPRESSION, what, hint)


def _spells_boolean(value: Any) -> bool:
    return isinstance(value, str) and value.lower() in ("true", "false")
