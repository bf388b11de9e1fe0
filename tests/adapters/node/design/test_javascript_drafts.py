"""The designer lints, evaluates and runs JavaScript, and runs XSLT."""

PROCESS = """molecule: 2
process: twice
trigger: {type: manual}
steps:
  - {id: call, type: map, to: $twice(n)}
  - id: add
    type: script
    language: javascript
    code: |
      const one = 1;
      return document + one;
"""
FILES = {
    "processes/twice.yaml": PROCESS,
    "functions/twice.js": "function twice(n) { return n * 2 }",
}


async def test_a_draft_uses_javascript(api):
    body = {"files": FILES, "document": {"n": 2}, "expressions": [{"source": "$twice(n)"}]}
    assert (await api("POST expressions/evaluate", body))["results"][0]["value"] == 4

    broken = FILES | {"processes/twice.yaml": PROCESS.replace("+ one", "one")}
    findings = (await api("POST lint", {"files": broken}))["findings"]
    assert [each["line"] for each in findings if each["severity"] == "error"] == [11]

    cases = "process: twice\ncases: [{name: a, input: [{n: 2}], expect: {documents: [5]}}]"
    run = await api("POST draft-runs/tests", {"files": FILES | {"tests/twice.yaml": cases}})
    assert [case["passed"] for case in run["cases"]] == [True]


async def test_a_draft_uses_xslt(api):
    xslt = '<b xsl:version="3.0" xmlns:xsl="http://www.w3.org/1999/XSL/Transform"/>'
    steps = f"[{{id: x, type: xml.transform, xslt: '{xslt}'}}]"
    expected = ['<?xml version="1.0" encoding="UTF-8"?><b/>']
    case = {"name": "a", "input": ["<a/>"], "expect": {"documents": expected}}
    files = {
        "processes/p.yaml": f"molecule: 2\nprocess: p\nsteps: {steps}",
        "tests/p.yaml": f"process: p\ncases: [{case}]",
    }
    run = await api("POST draft-runs/tests", {"files": files})
    assert [case["passed"] for case in run["cases"]] == [True], run
