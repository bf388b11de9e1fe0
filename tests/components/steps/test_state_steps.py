"""`table.*`, `dedup` and `cache.*`: what they say, make of the answer, and refuse."""

import asyncio
import threading
from typing import Any

import pytest

from molecule.component.contract import CallContext, KeyAnswer, Reply, TableChange
from molecule.config import Limits
from molecule.model.codec import shared_values
from molecule.model.codec.payload import encode_value
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey
from molecule.worker.runtime.memory_cache import Caches
from tests.components.builders import a_context, a_document, a_step


class Keys:
    """A cluster that gives one answer."""

    def __init__(self, answer: str, value: str = "") -> None:
        self.answer = KeyAnswer(answer, value)
        self.asked: list[Any] = []

    async def table(self, change: TableChange, *, effect_key: EffectKey) -> KeyAnswer:
        self.asked.append((change, effect_key))
        return self.answer

    async def claim(self, scope: str, key: str, **rest: Any) -> KeyAnswer:
        self.asked.append((scope, key, rest))
        return self.answer


def perform(config: str, client: Any, value: Any) -> Reply:
    step = a_step(config).component
    call = CallContext(EffectKey("e/s/d"), 1.0, 1.0, lambda: None)
    request = step.prepare(a_document(value), a_context())
    reply: Reply = asyncio.run(step.perform(client, request, call))
    return reply


def refused(config: str, client: Any, value: Any) -> StepError:
    with pytest.raises(StepError) as caught:
        perform(config, client, value)
    return caught.value


def test_get_gives_the_value_or_says_that_there_is_no_row() -> None:
    get = "{type: table.get, table: t, key: id}"
    assert perform(get, Keys("done", '{"a":1}'), {"id": "x"}).values == ({"a": 1},)
    error = refused(get, Keys("missing"), {"id": "x"})
    assert error.error_class is ErrorClass.DATA
    assert "'x' is not in table t" in error.message
    null = "{type: table.get, table: t, key: id, missing: 'null'}"
    assert perform(null, Keys("missing"), {"id": "x"}).values == (None,)


def test_put_says_all_of_the_change() -> None:
    keys = Keys("done")
    config = (
        "{type: table.put, table: t, key: id, value: {b: 1, a: '${id}'}, unique: {mail: mail},"
        " if: equals, equals: {z: 1, y: 2}}"
    )
    assert perform(config, keys, {"id": 7, "mail": "m"}).values == ()
    change = TableChange(
        table="t",
        key="7",
        action="put",
        value='{"b":1,"a":7}',
        unique={"mail": "m"},
        condition="equals",
        expected='{"z":1,"y":2}',
    )
    assert keys.asked == [(change, "e/s/d")]


def test_unchanged_is_what_was_read_before_also_when_that_was_nothing() -> None:
    config = "{type: table.put, table: t, key: id, value: 2, if: unchanged, was: before}"
    for before, condition in (
        (None, ("absent", "")),
        ({"b": 1, "a": 2}, ("equals", '{"b":1,"a":2}')),
    ):
        keys = Keys("done")
        perform(config, keys, {"id": "x", "before": before})
        ((change, _),) = keys.asked
        assert (change.condition, change.expected) == condition
    for wrong in ("if: unchanged", "was: before"):
        with pytest.raises(AssertionError, match="was"):
            a_step(f"{{type: table.put, table: t, key: id, {wrong}}}")


def test_a_row_with_a_fraction_that_is_whole_is_unchanged_as_long_as_nobody_writes_it() -> None:
    kept, again = Keys("done"), Keys("done")
    perform("{type: table.put, table: t, key: id}", kept, {"id": "x", "price": 10.0})
    ((stored, _),) = kept.asked
    found = perform("{type: table.get, table: t, key: id}", Keys("done", stored.value), {"id": "x"})
    config = "{type: table.put, table: t, key: id, value: 2, if: unchanged, was: before}"
    perform(config, again, {"id": "x", "before": found.values[0]})
    ((change, _),) = again.asked
    assert shared_values.canonical(change.expected) == shared_values.canonical(stored.value)


@pytest.mark.parametrize("type_", ["put", "delete"])
def test_a_condition_that_does_not_hold_is_an_error_of_the_document(type_: str) -> None:
    config = f"{{type: table.{type_}, table: t, key: id, if: present}}"
    error = refused(config, Keys("conflict", "there is no row"), {"id": "x"})
    assert (error.error_class, error.error_code) == (ErrorClass.DATA, "table_conflict")
    assert error.message == f"{type_} x of t: there is no row"


def test_a_unique_key_of_another_row_is_an_error_of_the_document() -> None:
    config = "{type: table.put, table: t, key: id}"
    assert refused(config, Keys("taken"), {"id": "x"}).error_code == "table_taken"


@pytest.mark.parametrize("wrong", ["if: equals", "equals: 1", "if: absent, equals: 1"])
@pytest.mark.parametrize("type_", ["put", "delete"])
def test_equals_and_its_value_belong_together(type_: str, wrong: str) -> None:
    with pytest.raises(AssertionError, match=r"equals|if"):
        a_step(f"{{type: table.{type_}, table: t, key: id, {wrong}}}")


def test_bytes_are_no_value_of_a_row() -> None:
    error = refused("{type: table.put, table: t, key: \"'k'\"}", Keys("done"), b"raw")
    assert "cannot be stored as JSON" in error.message


class Sets:
    """A cluster that has this last set, and notes which thread encoded the new one."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, last: Any) -> None:
        self.last, self.threads, encode = encode_value(last), list[bool](), encode_value

        def noted(value: Any, *, in_order: bool = False) -> bytes:
            self.threads.append(threading.current_thread() is threading.main_thread())
            return encode(value, in_order=in_order)

        monkeypatch.setattr("molecule.steps.lists.diff.payload.encode_value", noted)

    def receivers(self, step: str) -> tuple[str, ...]:
        return ()

    def change_marking(self, step):
        return None

    async def compare(self, step: str, new_set: bytes, *, effect_key: EffectKey) -> bytes:
        del step, new_set, effect_key
        return self.last


@pytest.mark.parametrize(("count", "on_loop"), [(2, True), (600, False)])
def test_long_lists_are_compared_beside_the_loop(
    count: int, on_loop: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    last = [[str(number), {"id": number}, None] for number in range(count)]
    sets = Sets(monkeypatch, last)
    given = [{"value": {"id": number + 1}, "properties": {}} for number in range(count)]
    found = perform("{type: diff, by: id}", sets, given).values
    assert [change["change"] for change in found] == ["added", "removed"]
    assert set(sets.threads) == {on_loop}


def test_dedup_drops_a_duplicate_or_names_its_first_execution() -> None:
    drop, tell = "{type: dedup, key: id}", "{type: dedup, key: id, duplicate: report}"
    found = perform(drop, Keys("duplicate", "e1"), {"id": "x"})
    assert found.ends
    assert found.detail == "claim x: duplicate of e1"
    assert not perform(drop, Keys("claimed"), {"id": "x"}).ends
    result = perform(tell, Keys("duplicate", "e1"), {"id": "x"})
    assert (result.ends, result.values) == (False, ({"duplicate": True, "execution": "e1"},))


def test_dedup_says_scope_window_and_whether_to_wait() -> None:
    keys = Keys("claimed")
    config = "{type: dedup, key: id, scope: s, window: 5s, in_progress: fail}"
    perform(config, keys, {"id": "x"})
    assert keys.asked == [("s", "x", {"window_ms": 5_000, "wait": True, "effect_key": "e/s/d"})]


def test_writes_are_idempotent_and_reads_and_caches_are_pure() -> None:
    effects = {
        "{type: table.get, table: t, key: id}": Effect.PURE,
        "{type: table.put, table: t, key: id}": Effect.IDEMPOTENT,
        "{type: table.delete, table: t, key: id}": Effect.IDEMPOTENT,
        "{type: dedup, key: id}": Effect.IDEMPOTENT,
        "{type: cache.get, cache: c, key: id}": Effect.PURE,
        "{type: cache.put, cache: c, key: id}": Effect.PURE,
        "{type: cache.remove, cache: c, key: id}": Effect.PURE,
    }
    for config, effect in effects.items():
        assert a_step(config).effect is effect


PUT = "{type: cache.put, cache: c, key: id, for: 1s}"
GET = "{type: cache.get, cache: c, key: id}"
REMOVE = "{type: cache.remove, cache: c, key: id}"


def test_a_cache_remembers_for_a_while_and_for_one_environment() -> None:
    now = [0.0]
    caches = Caches(Limits(), lambda: now[0])
    test, prod = caches.for_environment("test"), caches.for_environment("prod")
    given = {"id": "x", "list": [1]}
    perform(PUT, test, given)
    given["list"].append(2)  # type: ignore[attr-defined]  # it is a list
    assert perform(GET, test, {"id": "x"}).values == ({"id": "x", "list": [1]},)
    assert perform(GET, prod, {"id": "x"}).values == (None,)
    now[0] = 1.0
    assert perform(GET, test, {"id": "x"}).values == (None,)
    perform(PUT, test, {"id": "x"})
    perform(REMOVE, test, {"id": "x"})
    perform(REMOVE, test, {"id": "x"})
    assert perform(GET, test, {"id": "x"}).values == (None,)


def test_a_cache_forgets_the_least_used_when_it_is_full() -> None:
    cache = Caches(Limits(cache_entries_max=2, cache_bytes_max=100)).for_environment("test")
    for key in ("a", "b"):
        cache.put("c", key, key, for_ms=1_000)
    cache.get("c", "a")
    cache.put("c", "d", "d", for_ms=1_000)
    assert [cache.get("c", key)[0] for key in ("a", "b", "d")] == [True, False, True]
    cache.put("c", "large", "x" * 101, for_ms=1_000)
    assert not cache.get("c", "large")[0]
    cache.put("c", "medium", "x" * 96, for_ms=1_000)
    assert [cache.get("c", key)[0] for key in ("a", "d", "medium")] == [False, False, True]
