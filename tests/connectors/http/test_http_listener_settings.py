"""The `slashes` and `cors` that a process's listener gets when it is built."""

import pytest

from molecule.definition import package
from tests.fakes.loads import _registry

DECLARED = "parameters: {id: text}"
MAP = "type: map, to: {id: $trigger.path.id}"
READ = "type: file.read, connection: files, path: '${$trigger.path.id}', format: text"


def build(settings, step=MAP):
    head = "molecule: 2\nowner: a@example.com\nprocess: "
    files = {
        "processes/p.yaml": f"{head}p\nsteps: [{{id: s, {step}}}]\n"
        f"trigger: {{type: http.listen, path: '/a/{{id}}', dedup: none, {settings}}}",
        "processes/sub.yaml": f"{head}sub\nsteps: [{{id: s, {READ}}}]\ntrigger: {{type: called}}",
        "connections/files.yaml": "{connection: files, connector: file}",
        "connections/api.yaml": "{connection: api, connector: http}",
        "environments/dev.yaml": "environment: dev\n"
        "connections: {files: {root: /srv/files}, api: {base_url: 'https://api.invalid'}}",
    }
    return package.build({name: text.encode() for name, text in files.items()}, "dev", _registry())


def listener(*arguments):
    built = build(*arguments)
    assert not built.findings
    return built.versions[0].options.listening


@pytest.mark.parametrize(
    ("settings", "step", "expected"),
    [
        (DECLARED, MAP, ("id",)),
        (DECLARED, "type: http.request, connection: api, path: /a", ("id",)),
        (DECLARED, "type: http.request, connection: api, path: '/${$trigger.path.id}'", ()),
        (DECLARED, READ, ()),
        (DECLARED, "type: call, process: sub", ()),
        (DECLARED, "type: dispatch, process: p", ()),
        (f"{DECLARED}, slashes: refuse", MAP, ()),
        ("slashes: allow", READ, ("id",)),
        ("", MAP, ()),
    ],
)
def test_a_slash_reaches_a_path_only_on_request(settings, step, expected):
    assert listener(settings, step).slash_parameters == expected


def test_origins_are_stored_as_browsers_send_them():
    written = "cors: ['https://Shop.example.com:443/', 'http://localhost:8080']"
    assert listener(written).cors == ("https://shop.example.com", "http://localhost:8080")
    for wrong in ("shop.example.com", "https://*.example.com", "https://example.com/shop"):
        assert "is not an origin" in str(build(f"cors: ['{wrong}']").findings[0])
