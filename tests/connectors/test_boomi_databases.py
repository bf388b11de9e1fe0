"""Imported database shapes read and write real databases."""

import json
from xml.sax.saxutils import escape, quoteattr

import pytest
import pytest_asyncio
import yaml

from molecule.boomi import export_reader, repository
from tests.connectors.sql import test_sql_batches
from tests.fakes.loads import Load
from tests.unit.boomi import exports as x

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database = test_sql_batches.database
CURRENT = '<parametervalue elementToSetId="{}" valueType="current"/>'
ROW = x.entry(2, "id", "number") + x.entry(3, "sku") + x.entry(4, "price", "number")
FIELDS = (
    '<DBFields><DatabaseElement key="2" name="ID" dataType="number"/>'
    '<DatabaseElement key="3" name="sku"/>'
    '<DatabaseElement key="4" name="due" dataType="datetime"/></DBFields>'
)


class Shop:
    def __init__(self, database, folder):
        self.settings, self.run = database
        self.folder = folder
        self.driver = "postgresql" if "postgresql:" in self.settings else "mariadb"

    async def rows(self, columns="id, sku"):
        (rows,) = await self.run(f"SELECT {columns} FROM item ORDER BY id")
        return [" ".join(map(str, row)) for row in rows]

    async def imported(self, shape, components, *inputs):
        """Import a process of one shape, named `it`, and return its output."""
        db = x.component("db", "connector-settings", f'<S driverId="{self.driver}"/>', "database")
        export = self.folder / "export.xml"
        export.write_text(f"<e>{x.process('main', 'it', shape, x.RETURN)}{db}{components}</e>")
        files = repository.translate(*export_reader.read_export(export)).files
        steps = json.dumps(yaml.safe_load(files["processes/main.yaml"])["steps"])
        functions = {name: text for name, text in files.items() if name.startswith("functions/")}
        load = Load(f"steps: {steps}", {"db": ("sql", self.settings)}, *inputs, files=functions)
        outcome = await load.outcome()
        assert outcome.values, outcome
        return outcome.values

    def action(self, options, components, inputs, parameters):
        inner = f"<parameters>{parameters}</parameters>"
        action = f'<connectoraction connectionId="db" operationId="op">{inner}</connectoraction>'
        shape = x.shape("it", "connectoraction", action, "done")
        return self.imported(shape, components + x.operation("op", options), *inputs)

    def legacy(self, kind, body, *inputs, parameters="", rows=0):
        tag = "DatabaseGetAction" if kind in {"select", "spread"} else "DatabaseSendAction"
        body = body if self.driver == "postgresql" else body.replace('"ID"', '"id"')
        head = f'statementType="{kind}" tableName="item" storedProcedure="Twice"'
        profile = x.component("p", "profile.db", f"<P><DBStatement {head}>{body}</DBStatement></P>")
        options = f'<{tag} batchCount="1" maxRows="{rows}"><Profile profileId="p"/></{tag}>'
        return self.action(options, profile, inputs, parameters)

    def v2(self, fields, *inputs, request=ROW, parameters="", target="item", action=""):
        inner = "".join(f'<field id="{k}" value={quoteattr(v)}/>' for k, v in fields.items())
        head = f'objectTypeId="{target}" customOperationType="{action}" '
        head += 'requestProfile="in" responseProfile="out"'
        options = f"<GenericOperationConfig {head}>{inner}</GenericOperationConfig>"
        profiles = x.json_profile("in", request) + x.json_profile("out", ROW)
        return self.action(options, profiles, inputs, parameters)


@pytest_asyncio.fixture(loop_scope="module")
async def shop(database, tmp_path):
    made = Shop(database, tmp_path)
    await made.run("DROP TABLE IF EXISTS item")
    columns = "id integer, sku varchar(9) DEFAULT 'none', price decimal(6, 2)"
    moment = "timestamp" if made.driver == "postgresql" else "datetime"
    await made.run(f"CREATE TABLE item ({columns}, due {moment})")
    await made.run("INSERT INTO item VALUES (1,'pen',1.5,'2026-03-01 09:00:00'), (2,'ink',4,NULL)")
    return made


async def test_dynamic_writes_leave_empty_fields_out(shop):
    where = '<DBConditions><DBCondition key="9" name="id" dataType="number" {}/></DBConditions>'
    await shop.legacy("dynamicinsert", FIELDS, {"ID": 3, "id": 3, "due": "20260402 103000.000"})
    await shop.legacy(
        "dynamicupdate", FIELDS + where.format(""), {"id": 1, "sku": "o'x", "due": ""}
    )
    assert [row.removesuffix(".000") for row in await shop.rows("sku, due")] == [
        "o'x 2026-03-01 09:00:00",
        "ink None",
        "none 2026-04-02 10:30:00",
    ]
    await shop.legacy(
        "dynamicdelete", where.format('conditionOperator="lessthan"'), "", {"id": "3"}
    )
    assert await shop.rows() == ["3 none"]


async def test_a_query_has_parameters_and_a_row_limit(shop):
    sql = "select sku, '?' as q from item where id>=? order by id; "
    body = f'<DBParameters><P key="5" dataType="number"/></DBParameters><sql>{escape(sql)}</sql>'
    rows = await shop.legacy("select", body, "1", parameters=CURRENT.format(5), rows=1)
    assert rows == [{"sku": "pen", "q": "?"}]


@pytest.mark.parametrize("database", ["postgres", "mariadb"], indirect=True)
async def test_a_procedure_takes_its_arguments_by_position(shop):
    await shop.run(
        "CREATE FUNCTION twice(a int, int, OUT n int) AS 'SELECT 2 * a + $2' LANGUAGE sql"
        if shop.driver == "postgresql"
        else "CREATE PROCEDURE twice(a int, OUT n int, b int) SET n = 2 * a + b"
    )
    body = '<DBParameters><P name="y"/><P name="n" mode="out"/><P name="x"/></DBParameters>'
    assert await shop.legacy("spread", body, {"x": 1, "y": 20}) == [{"n": 41}]
    if shop.driver == "mariadb":
        request = x.entry(2, "a") + x.entry(3, "b")
        call = {"request": request, "target": "twice", "action": "STOREDPROCEDURE"}
        assert await shop.v2({}, {"a": 1, "b": 5}, **call) == [{"n": 7}]


async def test_v2_reads(shop):
    pen = {"id": 1, "sku": "pen", "price": 1.5, "due": "2026-03-01 09:00:00"}
    query = "select * from item where sku = '$sku' and id < ? and sku <> '$5'"
    standard = {"GetType": "Standard Get", "query": query}
    assert await shop.v2(standard, '{"sku": "pen", "ID": 2}') == [pen]
    rows = await shop.v2({"GetType": "Dynamic Get"}, {"sku": "ink"}, {"sku": None}, "")
    assert rows == [ink := {"id": 2, "sku": "ink", "price": 4, "due": None}, pen, ink]
    if shop.driver == "postgresql":
        listed = standard | {"INClause": "true", "query": "where id not in ($id)"}
        assert await shop.v2(listed, {"id": [2, 3]}) == [pen]
        await shop.run("CREATE SCHEMA other")
        await shop.run("CREATE TABLE other.item AS SELECT 0 id, 'a' sku")
        rows = await shop.v2(standard | {"schemaName": "other"}, {"sku": "a", "id": 1})
        assert rows == [{"id": 0, "sku": "a"}]


async def test_v2_writes(shop):
    query = "insert into item (sku, price, id) values (?, 0, ?)"
    fields = {"InsertionType": "Standard Insert", "query": query}
    assert await shop.v2(fields, {"id": 3, "sku": "cap"}) == [
        {"Query": query, "Rows Effected": 1, "Status": "Executed Successfully"}
    ]
    await shop.v2({"InsertionType": "Dynamic Insert"}, {"id": 4})
    items = x.entry(7, "column") + x.entry(8, "operator") + x.entry(9, "value")
    parameters = CURRENT.format(9) + "".join(
        x.static(text).replace(" ", f' elementToSetId="{key}" ', 1)
        for key, text in ((7, "id"), (8, "<="))
    )
    fields, request = {"DeleteType": "Dynamic Delete"}, x.entry(2, "WHERE", items=items)
    (response,) = await shop.v2(fields, "2", request=request, parameters=parameters)
    assert response["Rows Effected"] == 2
    assert await shop.rows() == ["3 cap", "4 none"]


async def test_a_map_looks_up_each_line(shop):
    lookup = (
        '<SqlLookup connection="db"><SqlToExecute>select due, ID from item where sku = ?'
        '</SqlToExecute><Input index="1" name="in"/><Output index="3"/><Output index="2"/>'
        "</SqlLookup>"
    )
    components = x.ORDER + x.mapping(
        "m", "order", "order", [(6, 6)], [("SqlLookup", [6], 7, lookup)]
    )
    order = json.dumps({"lines": [{"sku": "ink"}, {"sku": "cap"}, {"sku": "pen"}]})
    assert await shop.imported(
        x.shape("it", "map", '<map mapId="m"/>', "done"), components, order
    ) == [{"lines": [{"sku": "ink", "qty": 2}, {"sku": "cap"}, {"sku": "pen", "qty": 1}]}]


async def test_a_parameter_value_and_a_program_command_run_sql(shop):
    def statement(sql):
        return f"<sqltoexecute>{sql}</sqltoexecute><parameters>{CURRENT}</parameters>"

    value = (
        '<parametervalue valueType="sql"><sqlparameter connection="db" outputdatatype="4">'
        f"{statement('select max(due) from item where sku = ?')}</sqlparameter></parametervalue>"
    )
    message = x.message("it", "due {1}", "done", value)
    assert await shop.imported(message, "", "pen", "cap") == ["due 20260301 090000.000", "due "]
    sql = statement("delete from item where sku = ?")
    shape = x.shape("it", "programcmd", f'<programcmd connection="db">{sql}</programcmd>', "done")
    assert await shop.imported(shape, "", "pen") == ["pen"]
    assert await shop.rows() == ["2 ink"]
