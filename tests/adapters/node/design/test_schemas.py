"""Named schemas in the design API, and in deployed environments."""

import base64

from molecule.api.design.schema_models import ImportedSchema, SchemaDetails
from molecule.model.schemas.versions import DependencyList
from molecule.node.tenants.deployment_reviews import DeploymentReviews

PROCESS = "molecule: 2\nprocess: %s\nsteps: [{id: check, type: validate, schema: order}]\n"


async def test_an_import_asks_for_a_choice_and_its_result_can_be_described(api):
    library = b'{"$defs": {"A": {"properties": {"id": {"type": "integer"}}}, "B": {}}}'
    body = {"name": "order", "uploads": {"all.json": base64.b64encode(library).decode()}}

    asked = await api("POST schemas/import", body, model=ImportedSchema)
    result = await api("POST schemas/import", body | {"select": "A"}, model=ImportedSchema)
    request = {"files": result["files"], "name": "order"}
    described = await api("POST schemas/describe", request, model=SchemaDetails)

    assert asked["choice"] == {"option": "select", "values": ["A", "B"]}
    assert (described["names"][0], described["shape"]) == ("order", result["shape"])
    assert result["shape"]["objects"][0][0]["type"] == "integer"


async def test_the_column_types_of_each_database_are_imported(api):
    types = {
        "numeric(12, 2)": "decimal(12,2)",
        "number(10)": "decimal(10,0)",
        "varchar2(20 char)": "varchar(20)",
        "nvarchar(max) collate latin1_general_bin": "text",
        "integer(10) unsigned": "integer",
        "datetime2": "timestamp",
        "timestamp(3) with time zone": "timestamptz",
        "geometry": "",
    }
    columns = [{"name": name, "type": name} for name in types]

    result = await api("POST schemas/import", {"name": "t", "columns": columns})

    assert {field["name"]: field["type"] for field in result["shape"]["objects"][0]} == types


async def test_each_deployed_process_keeps_its_version_of_a_schema(api):
    async def deploy(process, schema):
        files = {f"processes/{process}.yaml": PROCESS % process, "schemas/order.yaml": schema}
        await api.site.apply_files(files | {"environments/dev.yaml": "environment: dev"})

    await deploy("a", "fields: {id: integer}")
    exported = await api("GET environments/dev/files")
    plan = await api("POST apply/plan?environment=dev", {"files": exported["files"]})
    draft = {"environment": "dev", "files": {"processes/b.yaml": PROCESS % "b"}}
    assert not plan["changes"]
    assert "error" not in {one["severity"] for one in (await api("POST lint", draft))["findings"]}

    await deploy("b", "fields: {id: text}")

    reviews = DeploymentReviews(state=lambda: api.node.state, sources=api.site.sources)
    listed = await reviews.dependencies("dev", {})
    DependencyList.model_validate(listed)
    (first,), (second,) = (process["schemas"] for process in listed["items"])
    assert first["schema"] == second["schema"] == "order"
    assert first["version"] != second["version"]
