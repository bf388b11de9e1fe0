"""The designer gets the shapes at a step, also while that step is invalid."""

from molecule.api.design.step_shape_models import StepShapesResult

PROCESS = """\
molecule: 2
process: p
trigger: {type: http.listen, path: /p, schema: order}
steps:
  - {id: lines, type: split, path: lines}
  - {id: each, type: foreach, steps: [{id: item, type: map, to: {code: sku}}]}
"""


async def fields(api, text):
    schema = "fields: {id: integer, lines: {items: {fields: {sku: text}}}}"
    body = {
        "files": {"processes/p.yaml": text, "schemas/order.yaml": schema},
        "step": {"file": "processes/p.yaml", "path": "each/item"},
    }
    shapes = (await api("POST lint/shapes", body, model=StepShapesResult))["shapes"]
    return [
        view and [one["name"] for one in view["objects"][view["root"]["object"]]]
        for view in map(shapes.get, ("input", "output", "parent"))
    ]


async def test_a_step_has_the_shapes_that_the_valid_steps_before_it_give(api):
    assert await fields(api, PROCESS) == [["sku"], ["code"], ["id", "lines"]]
    assert await fields(api, PROCESS.replace("sku", "sku +")) == [["sku"], None, ["id", "lines"]]
    assert await fields(api, PROCESS.replace(", path: lines", "")) == [None, ["code"], None]
    assert await fields(api, "steps: [") == [None, None, None]
