"""A deployment refuses a combined file that is serialized again, appended, or a webhook result."""

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.authoring.lint import lint

REGISTRY = discover(extensions=False)
APPEND = "{id: w, type: file.write, connection: f, path: a, format: bytes, if_exists: append}"
CSV = "{id: c, type: combine, format: csv}"


def faults(steps: str, trigger: str = "manual") -> str:
    text = f"molecule: 2\nprocess: p\nowner: me\ntrigger: {{type: {trigger}}}\nsteps: [{steps}]"
    files = {"connections/f.yaml": "connection: f\nconnector: file\n", "processes/p.yaml": text}
    found = lint({name: each.encode() for name, each in files.items()}, REGISTRY, Limits())
    return "\n".join(map(str, found.faults))


@pytest.mark.parametrize("block", ["%s", "{id: each, type: foreach, steps: [%s]}"])
def test_an_append_that_damages_the_file_is_refused(block):
    def appending(format_):
        return faults(block % f"{CSV.replace('csv', format_)}, {APPEND}")

    assert "repeats the header" in appending("csv")
    assert "invalid" in appending("parquet")
    assert "append" not in appending("csv, layout: {header: false, columns: [a]}") + appending(
        "json_lines"
    )


@pytest.mark.parametrize(
    ("settings", "is_refused"),
    [("", False), (", format: csv", True), (", format: bytes", False), (", content: a", False)],
)
def test_a_second_serialization_of_the_file_is_refused(settings, is_refused):
    write = f"{{id: w, type: file.write, connection: f, path: a.csv{settings}}}"

    assert ("serialized again" in faults(f"{CSV}, {write}")) == is_refused
    assert "serialized again" not in faults(f"{{id: c, type: combine}}, {write}")


def test_a_file_as_the_result_of_a_webhook_is_refused():
    webhook = "http.listen, path: /a"
    assert "base64" in faults(CSV, webhook)
    assert "base64" not in faults(f"{CSV}, {{id: r, type: respond}}", webhook)
    assert "base64" not in faults(CSV, f"{webhook}, reply: accepted") + faults(CSV)
