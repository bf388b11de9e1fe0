"""The endpoints that each kind of connection needs."""

import json

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition import network_dependencies, package, version_description
from molecule.node.network import report_builder
from molecule.node.network.dependency_inventory import Inventory

REGISTRY = discover(extensions=False)
STEPS = {
    "http": "type: http.request, follow_redirects: true",
    "sql": "type: sql.query, statement: select 1",
    "kafka": "type: kafka.publish, topic: t",
    "mail": "type: mail.send, from: a@x.test, to: b@x.test, subject: s, text: t",
    "file": "type: file.list",
    "mllp": "type: mllp.send",
}


def build(connector, trigger="{type: manual}", **settings):
    files = {
        "processes/orders.yaml": "molecule: 2\nprocess: orders\nowner: sales\n"
        f"trigger: {trigger}\n"
        f"steps: [{{id: use, connection: erp, {STEPS[connector]}}}]",
        "connections/erp.yaml": f"connection: erp\nconnector: {connector}\n",
        "environments/prod.yaml": json.dumps(
            {"environment": "prod", "connections": {"erp": settings}}
        ),
    }
    encoded = {path: text.encode() for path, text in files.items()}
    built = package.build(encoded, "prod", REGISTRY, Limits())
    assert not built.findings
    return built.versions[0].package, built.environment_settings, REGISTRY, Limits()


def needs(connector, **settings):
    process = network_dependencies.of_package(*build(connector, **settings))
    assert (process.name, process.owner) == ("orders", "sales")
    return process.connections[0]


@pytest.mark.parametrize(
    ("connector", "settings", "expected"),
    [
        ("http", {"base_url": "http://erp.test"}, [("erp.test:80", "off")]),
        ("http", {"base_url": "https://[::1]:8443/v1"}, [("[::1]:8443", "direct")]),
        (
            "sql",
            {"url": "postgresql://u@db.test/x", "tls": "verify"},
            [("db.test:5432", "postgresql")],
        ),
        (
            "kafka",
            {"servers": ["a.test:1", "b.test:2"], "tls": "off"},
            [("a.test:1", "off"), ("b.test:2", "off")],
        ),
        (
            "mail",
            {"smtp": "smtp://m.test", "imap": "imaps://u@m.test", "password": "p"},
            [("m.test:587", "smtp"), ("m.test:993", "direct")],
        ),
        ("file", {"root": "/srv"}, []),
    ],
)
def test_endpoints_have_their_port_and_tls_mode(connector, settings, expected):
    assert [(each.address, each.tls) for each in needs(connector, **settings).endpoints] == expected


def test_http_names_its_certificates_and_proxy_and_admits_redirects():
    settings = {"ca": "/ca.pem", "certificate": "mine", "proxy": "http://proxy.test:3128"}
    found = needs("http", base_url="https://erp.test", **settings)
    (endpoint,) = found.endpoints
    assert (endpoint.ca, endpoint.client_certificate, endpoint.proxy) == tuple(settings.values())
    assert found.run_time == ("the targets of HTTP redirects",)


def test_postgresql_verifies_by_default_only_with_a_ca():
    (plain,) = needs("sql", url="postgresql://u@localhost/x").endpoints
    (with_ca,) = needs("sql", url="postgresql://u@db.test/x", ca="/ca.pem").endpoints
    assert (plain.verifies, plain.tls_optional) == (False, True)
    assert (with_ca.verifies, with_ca.tls_optional) == (True, False)


def test_a_plan_shows_a_list_of_servers_as_the_address():
    (target,) = version_description.in_environment(
        *build("kafka", servers=["a.test:1", "b.test:2"])
    ).targets
    assert target.address == "a.test:1,b.test:2"


def test_the_address_of_a_listener_is_listed():
    built = build("mllp", "{type: mllp.listen, connection: erp}", listen="[::]:2575", tls="off")
    inventory = Inventory()
    inventory.add("prod", network_dependencies.of_package(*built))
    (listener,) = report_builder.listeners(inventory)
    assert (listener.connection, listener.host, listener.port) == ("erp", "::", 2575)
    assert [each.process for each in listener.processes] == ["orders"]
    assert not inventory.endpoints
