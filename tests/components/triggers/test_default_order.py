"""A process keeps its source's order unless it configures another, or could block the source."""

import pytest

from molecule.config import Limits
from molecule.definition import package
from molecule.sdk import with_default_order
from tests.components.builders import REGISTRY, a_document

PUT = "{id: a, type: http.request, connection: api, method: PUT, path: /a}"


@pytest.mark.parametrize(
    ("options", "steps", "by_key", "by_source"),
    [
        ("", PUT, True, True),
        ("", PUT.replace("PUT", "POST"), True, False),
        ("", PUT + ", {id: b, type: wait, for: 1h}", True, False),
        ("", "{id: a, type: stop}", True, False),
        ("overlap: allow", PUT, False, False),
        ("overlap: skip", PUT, False, False),
        ("fast_failover: true", PUT, False, False),
        ("concurrency: {by: id}", PUT, False, False),
    ],
)
def test_the_default_order(options, steps, by_key, by_source):
    process = "molecule: 2\nprocess: p\nowner: a@example.com\ntrigger: {type: manual}\n"
    files = {
        "processes/p.yaml": f"{process}options: {{{options}}}\nsteps: [{steps}]".encode(),
        "connections/api.yaml": b"{connection: api, connector: http}",
        "environments/dev.yaml": b"environment: dev\nconnections: {api: {base_url: 'http://a'}}",
    }
    built = package.build(files, "dev", REGISTRY)
    content = built.versions[0].package
    opened = package.open_package(content, built.environment_settings, REGISTRY, Limits())
    stamp = opened.stamper.stamp([a_document({"id": "7"})], now_ms=0)
    first, second = (with_default_order(stamp, key=key, source="s") for key in "ab")
    assert (first != stamp, first != second) == (by_key, by_key)
    assert (with_default_order(stamp, source="s") != stamp) == by_source
