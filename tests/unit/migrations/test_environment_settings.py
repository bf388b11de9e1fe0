"""Stored environment settings open although they have former names of connection fields."""

import orjson
import pytest

from molecule.definition.package import build, open_package
from molecule.definition.resources import environment_codec
from molecule.migrations.environment_settings import migrate
from molecule.model.alerting.notification_routes import routes_from_settings
from tests.components.builders import REGISTRY

HMAC = {"type": "hmac", "signature": "x-s"}


def stored(**sections):
    settings = {"environment": "dev", "values": {}, "connections": {}, "triggers": {}}
    return orjson.dumps(settings | sections, option=orjson.OPT_SORT_KEYS)


def test_a_stored_version_runs_with_the_overrides_under_their_former_names():
    files = {
        "processes/p.yaml": b"{molecule: 2, process: p, steps: ["
        b"{id: a, type: data.sign, connection: k}, {id: b, type: http.request, connection: h}]}",
        "connections/k.yaml": b"{connection: k, connector: data}",
        "connections/h.yaml": b"{connection: h, connector: http}",
        "environments/dev.yaml": b"{environment: dev, connections: "
        b"{k: {credential: 'env:K'}, h: {base_url: 'https://a.example'}}}",
    }
    (version,) = build(files, "dev", REGISTRY).versions
    overrides = {
        "k": {"credential": "env:K", "written": "hex"},
        "h": {"base_url": "https://a.example", "refuses_by_503": True},
    }
    connections = open_package(version.package, stored(connections=overrides), REGISTRY).connections
    assert connections["k"].config.text("encoding") == "hex"
    assert connections["h"].config.anything("treat_503_as_definite") is True


def test_the_overrides_of_a_site_are_renamed():
    site = {"connections": {"h": {"auth": {**HMAC, "written": "base64"}}}}
    sites = environment_codec.decode(stored(sites={"east": site})).sites
    assert sites["east"]["connections"] == {"h": {"auth": {**HMAC, "encoding": "base64"}}}


def test_stored_connection_files_are_renamed():
    text = "connection: h\nconnector: http\n{}: 3\noptions: {{{}: true}}  # at_once\n"
    old = {"connections/h.yaml": text.format("at_once", "refuses_by_503")}
    new = {"connections/h.yaml": text.format("concurrency", "treat_503_as_definite")}
    migrated = migrate(stored(route_files=old, connection_files=old))
    assert migrated == stored(route_files=new, connection_files=new)


@pytest.mark.parametrize(
    ("written", "parsed", "is_quoted"),
    [
        ({"failures": True}, {"error_messages": True}, False),
        ({"failures": True, "error_messages": True}, {"error_messages": True}, True),
        ({"failures": True, "error_messages": False}, {"error_messages": False}, False),
        ({"error_messages": True}, {}, True),
        ({}, {}, False),
    ],
)
def test_a_stored_route_quotes_errors_only_if_its_file_asked_for_them(written, parsed, is_quoted):
    common = {"by": "webhook", "connection": "h"}
    files = {
        "processes/p.yaml": b"{molecule: 2, process: p, steps: [{id: a, type: log, message: a}]}",
        "connections/h.yaml": b"{connection: h, connector: http}",
        "environments/dev.yaml": orjson.dumps(
            {
                "environment": "dev",
                "connections": {"h": {"base_url": "https://a.example"}},
                "routes": {"team": common | written},
            }
        ),
    }
    today = build(files, "dev", REGISTRY).environment_settings
    old = orjson.loads(today)
    old["routes"]["team"]["route"].pop("error_messages", None)
    old["routes"]["team"]["route"] |= parsed
    migrated = orjson.loads(migrate(orjson.dumps(old)))
    (route,) = routes_from_settings("dev", migrated["routes"])
    assert (route.error_messages, migrated) == (is_quoted, orjson.loads(today))


def test_other_uses_of_the_same_words_keep_their_bytes():
    settings = stored(
        values={"refuses_by_503": 1, "at_once": 2},
        connections={"extension": {"written": "yesterday"}},
        routes={"team": {"written": {"connection": "h"}}},
    )
    assert migrate(settings) is settings
