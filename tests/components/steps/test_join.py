"""`join`: which documents match, and what becomes of those that do not."""

from typing import Any

import pytest

from molecule.component.contract import StepContext
from molecule.expression.names import Names
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.steps.lists import join
from tests.components.builders import a_context, a_document, a_step, a_table
from tests.components.lists import outputs

RATES = {"rates": "id,currency,rate\n1,EUR,1.10\n2,EUR,1.20\n3,GBP,1.30\n4,,9\n"}
BY_CURRENCY = "type: join, table: rates, by: currency, on: currency, set: {rate: rate}"


def test_a_table_is_joined_by_its_first_column_unless_told_otherwise() -> None:
    config = "{type: join, table: rates, by: n, rows: one, set: {rate: rate}}"
    assert outputs(config, {"n": 3}, {"n": "1"}, tables=RATES) == [
        ("0", {"n": 3, "rate": "1.30"}),
        ("1", {"n": "1", "rate": "1.10"}),
    ]


def test_each_match_makes_a_document_with_an_id_of_its_own() -> None:
    given = [{"currency": "GBP"}, {"currency": "EUR"}]
    assert outputs(f"{{{BY_CURRENCY}}}", *given, tables=RATES) == [
        ("0.0", {"currency": "GBP", "rate": "1.30"}),
        ("1.0", {"currency": "EUR", "rate": "1.10"}),
        ("1.1", {"currency": "EUR", "rate": "1.20"}),
    ]


def test_all_matches_are_seen_together_when_told_so() -> None:
    config = "{type: join, table: rates, by: c, on: currency, rows: all, set: {'r[]': rate}}"
    given = [{"c": "GBP"}, {"c": "EUR"}]
    assert outputs(config, *given, tables=RATES) == [
        ("0", {"c": "GBP", "r": ["1.30"]}),
        ("1", {"c": "EUR", "r": ["1.10", "1.20"]}),
    ]


def test_rows_one_fails_on_several_matches() -> None:
    with pytest.raises(StepError, match="rows: document 0: expected one match for 'EUR', found 2"):
        outputs(f"{{{BY_CURRENCY}, rows: one}}", {"currency": "EUR"}, tables=RATES)


@pytest.mark.parametrize("lacking", [{"currency": "ZZZ"}, {"currency": None}, {"currency": ""}, {}])
def test_a_document_without_a_match_fails_or_stays_or_goes_as_told(lacking: object) -> None:
    given = (lacking, {"currency": "GBP"})
    matched = ("1.0", {"currency": "GBP", "rate": "1.30"})
    with pytest.raises(StepError, match="by: document 0: ") as raised:
        outputs(f"{{{BY_CURRENCY}}}", *given, tables=RATES)
    assert raised.value.error_class is ErrorClass.DATA
    kept = outputs(f"{{{BY_CURRENCY}, missing: keep}}", *given, tables=RATES)
    assert kept == [("0", lacking), matched]
    assert outputs(f"{{{BY_CURRENCY}, missing: drop}}", *given, tables=RATES) == [matched]


def test_documents_are_joined_to_others_of_the_list_which_end_there() -> None:
    config = "{type: join, others: $exists(name), by: customer, on: id, set: {who: name}}"
    given = [{"customer": 1}, {"id": 1, "name": "Ann"}, {"customer": 1}]
    assert outputs(config, *given) == [
        ("0.0", {"customer": 1, "who": "Ann"}),
        ("2.0", {"customer": 1, "who": "Ann"}),
    ]


def test_matches_are_bounded_together() -> None:
    given = [{"k": 1}, {"k": 1}, {"k": 1, "other": True}, {"k": 1, "other": True}]
    config = "{type: join, others: other = true, by: k, set: {o: other}, max: %d}"
    assert len(outputs(config % 4, *given)) == 4
    with pytest.raises(StepError, match=r"more than 3 matches \(max\)") as raised:
        outputs(config % 3, *given)
    assert raised.value.error_class is ErrorClass.LIMIT


def test_a_join_has_one_other_side() -> None:
    with pytest.raises(AssertionError, match="join needs exactly one of table and others"):
        a_step("{type: join, by: a, set: {b: b}}")
    with pytest.raises(AssertionError, match="join needs exactly one of table and others"):
        a_step("{type: join, table: t, others: a, by: a, set: {b: b}}")


def test_a_document_without_fields_cannot_be_completed() -> None:
    config = "{type: join, table: rates, by: $, set: {rate: rate}}"
    with pytest.raises(StepError, match="the document is not an object"):
        outputs(config, "1", tables=RATES)


def test_rows_of_a_table_are_looked_through_once(monkeypatch: pytest.MonkeyPatch) -> None:
    looked, by_key = list[int](), join._index_by_key

    def counted(*given: Any) -> Any:
        looked.append(1)
        return by_key(*given)

    monkeypatch.setattr(join, "_index_by_key", counted)
    step = a_step("{type: join, table: t, by: x, on: v, set: {k: k}}").component
    first, other = (a_context(tables={"t": f"k,v\n{key},b\n"}) for key in "pq")
    for context, key, count in ((first, "p", 1), (first, "p", 1), (other, "q", 2)):
        (emit,) = step.process_list([a_document({"x": "b"})], context)
        assert emit.document.value == {"x": "b", "k": key}
        assert len(looked) == count


def test_keys_of_rows_may_depend_on_the_execution() -> None:
    config = "{type: join, table: t, by: x, on: v & $trigger.end, set: {k: k}, missing: drop}"
    step, tables = a_step(config).component, {"t": a_table("t", "k,v\np,b\n")}
    for end, count in (("1", 0), ("2", 1)):
        context = StepContext("step", Names(trigger={"end": end}), tables)
        assert len(step.process_list([a_document({"x": "b2"})], context)) == count


def test_keys_of_rows_may_depend_on_the_time() -> None:
    config = "type: join, table: t, by: x, on: '$now() < until ? v', set: {k: k}, missing: drop"
    step = a_step(f"{{{config}}}").component
    tables = {"t": a_table("t", "k,v,until\np,b,2001\n")}
    for now_ms, count in ((0, 1), (1_700_000_000_000, 0)):
        context = StepContext("step", Names(now_ms=now_ms), tables)
        assert len(step.process_list([a_document({"x": "b"})], context)) == count
