"""An extension sees only built-in classes, and what it passes on keeps its types."""

from dataclasses import replace
from functools import cache

import pytest

from molecule import sdk
from molecule.component.contract import JointPart
from molecule.component.extensions import plain_values
from molecule.model.types.exact_number import ExactNumber
from molecule.model.types.typed_objects import types_of
from molecule.model.types.typed_values import tagged
from molecule.sdk.batches import BatchListStep, Rows, RowsOutcome, evaluate_column
from molecule.worker.steps.extension_calls import adapted, adapted_parts
from tests.fakes.executions import never
from tests.generated import test_container_types as containers
from tests.generated.test_container_types import BOTH, HOPS, SCALARS, UNTAGGABLE, Case, a_row

BUILT_IN = (dict, list, str, int, float, bool, bytes, type(None), ExactNumber)
MIXED = SCALARS[-1]


def check(*values):
    for value in values:
        assert type(value) in BUILT_IN, type(value)
        if type(value) in (dict, list):
            check(*(value.values() if type(value) is dict else value))


def check_all(documents, *variables):
    for names in variables:
        check(names.trigger, names.parent, names.result, names.error)
        if names.shared:
            check(names.variables)
            documents = [*documents, *names.state.find("seen", None, None)]
    for document in documents:
        check(document.value, document.properties)


def rebuilt(document):
    return replace(document, value={**document.value}, properties={**document.properties, "x": 1})


def spec(**options):
    fields = {"of": sdk.Field.expression("Any value.", required=False)}
    return sdk.Spec(summary="Check classes.", errors="None.", fields=fields, **options)


class Configured:
    def __init__(self, config):
        self.of = config.optional_expression("of")


@sdk.step("strict", spec())
class Step(Configured):
    def process(self, document, context):
        check_all([document], context.names)
        return sdk.Emit(None, rebuilt(document))


@sdk.step("strict_rows", spec(by_row=True))
class RowsStep(Step):
    def process_rows(self, rows, context):
        check_all(rows.documents(), context.names)
        return RowsOutcome(Rows.of_documents(list(map(rebuilt, rows.documents()))))


@sdk.step("strict_list", spec(per="list", keeps=True))
class ListStep(Configured, BatchListStep):
    def process_long_list(self, source):
        for rows in list(source.batches()):
            check_all(rows.documents(), source.context(rows).names)
            yield from map(rebuilt, rows.documents())


@sdk.step("strict_copy", spec())
class Copy(Configured):
    def process(self, document, context):
        rows = Rows.of_documents([document])
        column, _ = evaluate_column(self.of, rows, context.names)
        check(column.values)
        return sdk.Emit(None, *rows.with_columns({**rows.columns, "v": column}).documents())


@sdk.operation("strict_cache", spec(effect=None, inside="worker"))
class CacheReader(Configured):
    effect, default_output = sdk.Effect.PURE, "keep"

    def prepare(self, document, context):
        check_all([document], context.names)
        return sdk.Request("read", document.value)

    async def perform(self, client, request, call):
        check(request.body, *client.get("seen", str(request.body["n"])))
        return sdk.Reply()


@sdk.operation("strict_queue", spec(effect=None, inside="cluster"))
class QueueReader(CacheReader):
    effect = sdk.Effect.IDEMPOTENT

    async def perform(self, client, request, call):
        taken = await client.take_items("seen", count=1, tries=1, effect_key=call.effect_key)
        check(taken.values[0])
        return sdk.Reply()


@cache
def register():
    for component in (Step, RowsStep, ListStep, Copy, CacheReader, QueueReader):
        containers.registry().add(component)


def run(steps, values, state="COMPLETED", batch_rows=100):
    register()
    case = Case(0)
    rows = [a_row(number, *value) for number, value in enumerate(values)]
    case.rows = [row.with_properties({"trigger": tagged(row.value, row.declared)}) for row in rows]
    execution = case.start(containers.a_process_of(steps), case.rows)
    execution.crash = never
    execution.limits = execution.limits.model_copy(update={"batch_rows": batch_rows})
    finish = execution.run()
    assert finish.state == state, finish.failure
    case.check()


@pytest.mark.parametrize("batch_rows", [1, 100])
@pytest.mark.parametrize("source", ["$", "$properties", "$trigger"])
@pytest.mark.parametrize("kind", ["", "_rows", "_list", "_cache", "_queue"])
def test_everything_within_reach_is_plain(kind, source, batch_rows):
    steps = [
        f"set, set: {BOTH}",
        f"variable.set, set: {BOTH}",
        "cache.add, cache: seen",
        "cache.put, cache: seen, key: n",
        "queue.put, queue: seen",
        "split, path: $",
        f"strict{kind}",
        containers.taken_from(source),
        "record",
    ]
    run(steps, [*SCALARS[:9], *SCALARS[11:], UNTAGGABLE[0]], batch_rows=batch_rows)


def test_the_result_of_a_compensated_step_is_plain():
    undo = containers.listed(["strict", "record"])
    run([f"echo, effect: once, undo: {undo}", "raise, code: BAD"], [MIXED], "FAILED")


@pytest.mark.parametrize(
    ("hop", "source"),
    [("property", "$properties"), ("parent", "$parent"), ("variable", "$variables")],
)
def test_the_expressions_of_an_extension_see_types(hop, source):
    decoy = f"map, to: {{n: n, decoy: {source}.decoy}}"
    run([*HOPS[hop][0], decoy, f"strict_copy, of: {source}.v", "record"], [("/9g=", "bytea")])


def test_batched_and_joint_writes_are_plain():
    class Write:
        def prepare_rows(self, rows, context):
            check_all(rows.documents(), context.names)
            return rows

    rows = Rows.of_documents([a_row(0, *MIXED).with_properties({"n": 1}, {"n": "smallint"})])
    names = sdk.Names(parent=tagged({"n": 1}, "jsonb"))
    assert adapted(Write()).prepare_rows(rows, sdk.StepContext("write", names))
    (part,) = adapted_parts(Write(), iter([JointPart(rows, [0], names)]))
    check_all(part.rows.documents(), part.names)


def test_only_an_unchanged_property_keeps_its_type():
    values = plain_values.PlainValues()
    typed = sdk.Document("0", {}).with_properties({"a": 1, "b": 2}, {"a": "int2", "b": "int2"})
    changed = values.document(typed).with_properties({"b": 70_000})
    assert types_of(values.typed_document(changed).properties) == {"a": "int2"}


def test_properties_keep_their_types_in_a_list_of_any_length(monkeypatch):
    monkeypatch.setattr(plain_values, "_HASHES_MAX", 2)
    values, types = plain_values.PlainValues(), [{"a": one} for one in ["int2", "int4"] * 3]
    typed = [sdk.Document("0", {}).with_properties({"a": n}, own) for n, own in enumerate(types)]
    given = list(map(values.document, typed))
    assert [types_of(values.typed_document(one).properties) for one in given] == types


def test_a_binary_property_is_named_and_stays_binary():
    values = plain_values.PlainValues()
    given = values.document(sdk.Document("0", {}).with_properties({"a": "/9g="}, {"a": "bytea"}))
    assert given.properties == {"a": "/9g=", "$types": '{"a":"bytea"}'}
    bound = values.names(sdk.Names(), None).bound(("properties",), given.properties)
    assert bound == {"properties": {"a": "/9g="}}

    resized = values.typed_document(replace(given, properties={**given.properties, "a": "AAE="}))
    assert (resized.properties, types_of(resized.properties)) == ({"a": "AAE="}, {"a": "bytea"})
    renamed = values.typed_document(given.with_properties({"a": "none"}))
    assert (renamed.properties, types_of(renamed.properties)) == ({"a": "none"}, {})
