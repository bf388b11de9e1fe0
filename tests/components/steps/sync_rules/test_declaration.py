"""The parser of a sync, on the example of its reference page."""

import re
from pathlib import Path

import pytest

from molecule.component.contract import Request
from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from molecule.expression.names import Names
from molecule.model.errors import StepError
from molecule.model.sync.links import SOURCE, WriteKind
from tests.unit.definition.builders import REGISTRY

PAGE = (Path(__file__).parents[4] / "docs/reference/sync/README.md").read_text()
EXAMPLE = re.findall(r"```yaml\n(.*?)```", PAGE, re.DOTALL)[0]
CONNECTIONS = {"erp": "sql", "shop": "sql", "other": "sql", "disk": "file"}
INSERT = "{id: add, type: sql.insert, connection: other, table: t}"


def parsed(old="", new=""):
    content = EXAMPLE.replace(old, new, 1).encode()
    return parse_process(content, "p.yaml", REGISTRY, Limits(), connections=CONNECTIONS)


def records(old="", new=""):
    result = parsed(old, new)
    assert not result.findings
    return result.definition.steps[0].component.declaration.records


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("target: shop", "target: shp", "unknown connection shp"),
        ("target: shop", "target: disk", "file connector"),
        ("table: sales", "table: sales, chnged: at", "unknown field chnged"),
        ("ref: customers", "ref: clients", "unknown record type clients"),
        ("from: tier", "form: tier", "from is missing"),
        ("$round(net + tax, 2)", "{from: net + tax, owner: target}", "gross is computed"),
        ("deletes: delete", "deletes: remove", "must be one of"),
        ("deletes: delete", "deletes: {source: recreate}", "one-way"),
        ("deletes: delete", "max_deletes: 110%", "percentage"),
        ("source: erp", "effect: pure\n    source: erp", "does not apply"),
        ("steps:", "options: {overlap: allow}\nsteps:", "take turns"),
        ("steps:", "options: {concurrency: {by: id}}\nsteps:", "take turns"),
        (
            "table: sales",
            f"table: sales, steps: {{create: [{INSERT}, {INSERT.replace('add', 'more')}]}}",
            "exactly one step that writes",
        ),
    ],
)
def test_a_mistake_is_reported_on_its_line(old, new, message):
    line = EXAMPLE[: EXAMPLE.index(old)].count("\n") + 1
    assert [one.line for one in parsed(old, new).findings if message in one.what] == [line]


@pytest.mark.parametrize("name", ["no", "in", "function", "Order No", "größe", "`a-b`"])
def test_an_unusual_column_is_read_and_written(name):
    rules = records("full_name: name", f"full_name: '{name}'")[0].bind(Names())
    field, column = rules.by_name["full_name"], name.strip("`")
    assert (field.read[SOURCE]({column: 7}), field.written_as[SOURCE]) == (7, column)


def test_values_translate_in_both_directions():
    field = records()[0].bind(Names()).by_name["level"]
    assert [field.read[SOURCE]({"tier": one}) for one in ("gold", None)] == [2, None]
    assert field.back({"level": "1"}) == "basic"
    with pytest.raises(StepError, match="`level` is 3 at the target"):
        field.back({"level": 3})


def test_the_source_owns_identifiers_and_computed_fields():
    more = "a: $trim(a)\n          b: {from: b * 2, back: b / 2}"
    fields = records("full_name: name", more)[0].fields
    assert {x.name: x.owner for x in fields} == {"email": 0, "a": 0, "b": None, "level": None}
    assert [x.name for x in fields if x.is_identifier] == ["email"]


@pytest.mark.parametrize(("limit", "allowed"), [("1%", [3, 10]), ("0%", [0, 0]), ("1", [1, 1])])
def test_only_a_percentage_has_a_floor(limit, allowed):
    rules = records("deletes: delete", f"max_deletes: {limit}")[1].rules
    assert [rules.max_deletes.of(total) for total in (10, 1000)] == allowed


def test_overwrites_have_a_daily_limit_only_if_it_is_set():
    assert records("deletes: delete", "")[1].rules.daily_limit(WriteKind.UPDATE) is None
    rules = records("deletes: delete", "max_overwrites_per_day: 80%")[1].rules
    assert rules.daily_limit(WriteKind.UPDATE).of(1000) == 800


def test_parents_come_first():
    both = EXAMPLE[EXAMPLE.index("      customers:") :]
    at = both.index("      orders:")
    assert [x.rules.name for x in records(both, both[at:] + both[:at])] == ["customers", "orders"]


def test_every_connection_and_own_step_belongs_to_the_process():
    result = parsed("table: sales", f"table: sales, steps: {{create: [{INSERT}]}}")
    assert result.definition.connections == ("erp", "other", "shop")
    assert "sql.insert" in result.definition.types_used()
    assert not result.warnings


async def test_the_step_refuses_to_run_with_only_the_clients_of_its_connections():
    step = parsed().definition.steps[0].component
    with pytest.raises(StepError, match="only in a deployed process"):
        await step.perform((object(), object()), Request("", {"action": "poll"}), None)
