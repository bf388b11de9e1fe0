"""A plug-in that declares its destinations is checked as a built-in connector is."""

from dataclasses import replace

import pytest

from molecule import sdk
from molecule.component.registry import Component, built_in_components, discover
from molecule.config import Limits
from molecule.definition import network_dependencies
from molecule.definition.resources import destinations
from molecule.definition.resources.build_results import Connection
from molecule.definition.resources.connection_and_environment_files import (
    read_connection,
    resolve_connection,
)
from molecule.definition.syntax.findings import Findings
from molecule.model.errors import StepError
from molecule.model.settings.credential_bindings import BindingPolicy, StoredBindings, entry_of
from molecule.model.settings.outbound_list import OutboundList
from molecule.sdk.http import JsonApi
from molecule.worker.security import outbound_check
from molecule.worker.security.credential_store import Credentials

EXAMPLE = sdk.Example("{}")
FIELDS = {
    "url": sdk.Field.text("URL."),
    "replicas": sdk.Field.texts("Other servers.", required=False),
    "password": sdk.Field.credential("Password."),
    "tls": sdk.Field.boolean("Whether to encrypt."),
}
NETWORK = sdk.Network(urls=("url",), servers=("replicas",), ports={"acme": 7000})


def connection(network, type_="acme", **settings):
    spec = sdk.ConnectorSpec("Acme.", FIELDS, EXAMPLE, network=network)
    values = {name: field.default for name, field in FIELDS.items()} | settings
    return Connection("c", Component("connector", type_, spec, object), sdk.Config(values))


def guard(**entries):
    made = Credentials().outbound("prod")
    made.allowed = OutboundList.parse(entries) if entries else None
    return made


async def test_declared_hosts_must_be_allowed_and_the_name_is_not_enough():
    declared = connection(NETWORK, url="acme://127.0.0.1", replicas=("127.0.0.2:7001",))

    await outbound_check.require(guard(hosts=["127.0.0.0/30"], ports=["7000-7001"]), declared)
    with pytest.raises(StepError, match=r"refuses 127\.0\.0\.2:7001"):
        await outbound_check.require(guard(hosts=["127.0.0.1"], connectors=["acme"]), declared)


async def test_a_url_without_a_known_port_is_refused_with_advice_to_add_it():
    network, allowed = sdk.Network(urls=("url",)), guard(hosts=["127.0.0.1"], ports=["7000"])

    with pytest.raises(StepError, match="port is unknown; add the port to its URL") as refused:
        await outbound_check.require(allowed, connection(network, url="acme://127.0.0.1"))
    assert "--port" not in str(refused.value)
    await outbound_check.require(allowed, connection(network, url="acme://127.0.0.1:7000"))
    any_port = guard(hosts=["127.0.0.1"])
    await outbound_check.require(any_port, connection(network, url="acme://127.0.0.1"))


async def test_hosts_are_resolved_unless_the_client_checks_its_addresses():
    by_name, url = guard(hosts=["localhost"]), "acme://localhost"

    await outbound_check.require(
        by_name, connection(replace(NETWORK, checks_addresses=True), url=url)
    )
    with pytest.raises(StepError, match="resolves to the loopback address"):
        await outbound_check.require(by_name, connection(NETWORK, url=url))


async def test_a_credential_is_bound_to_the_declared_host():
    bound = guard()
    bound.bindings = BindingPolicy(StoredBindings({"key": ("a.test:7000",)}))

    await outbound_check.require(bound, connection(NETWORK, url="acme://a.test", password="key"))
    with pytest.raises(StepError, match="key is not approved"):
        await outbound_check.require(
            bound, connection(NETWORK, url="acme://b.test", password="key")
        )


@pytest.mark.parametrize("type_", ["acme", "smb", "amqp1", "snowflake", "delta", "singer"])
async def test_an_undeclared_plug_in_without_a_built_in_connectors_fields_is_unknown(type_):
    undeclared = connection(None, type_, url="redis://127.0.0.1", password="key")

    with pytest.raises(StepError, match="destinations cannot be checked"):
        await outbound_check.require(guard(hosts=["127.0.0.1"]), undeclared)
    receivers = [entry_of(each) for _, each in destinations.of_credentials(undeclared)]
    assert receivers == ["127.0.0.1:6379", f"connector:{type_}"]


def displacing(type_, **settings):
    """Return a connection of a plug-in that has only these settings and declares no `network`."""
    kinds = {
        str: sdk.Field.text("Text."),
        tuple: FIELDS["replicas"],
        int: sdk.Field.integer("Port.", maximum=65_535),
    }
    fields = {name: kinds[type(value)] for name, value in settings.items()}
    spec = sdk.ConnectorSpec("Own.", fields | {"password": FIELDS["password"]}, EXAMPLE)
    config = sdk.Config(settings | {"password": "key"})
    return Connection("c", Component("connector", type_, spec, object), config)


@pytest.mark.parametrize(
    ("type_", "settings", "host"),
    [
        ("amqp1", {"url": "amqps://127.0.0.1", "failover_servers": ()}, "127.0.0.1:5671"),
        ("as2", {"base_url": "https://127.0.0.1/as2"}, "127.0.0.1:443"),
        ("smb", {"root": "//127.0.0.1/share", "port": 445}, "127.0.0.1:445"),
        ("snowflake", {"account": "a", "url": "https://127.0.0.1"}, "127.0.0.1:443"),
        ("delta", {"url": "s3://b", "credential": "c", "endpoint": "http://127.0.0.1:9"}, ""),
        ("iceberg", {"url": "s3://b", "credential": "c", "endpoint": "http://127.0.0.1:9"}, ""),
    ],
)
async def test_a_plug_in_keeps_the_hosts_of_the_built_in_that_it_displaces(type_, settings, host):
    plug_in, allowed = displacing(type_, **settings), guard(hosts=["127.0.0.1"])
    allowed.bindings = BindingPolicy(StoredBindings({"key": (host or "127.0.0.1:9",)}))

    await outbound_check.require(allowed, plug_in)
    with pytest.raises(StepError, match=r"refuses 127\.0\.0\.1"):
        await outbound_check.require(guard(hosts=["127.0.0.2"]), plug_in)
    assert not destinations.checks_addresses(plug_in)
    assert not destinations.are_all_declared(plug_in)


@pytest.mark.parametrize(
    ("type_", "settings", "receiver"),
    [
        ("edi", {}, "connector:edi"),
        ("singer", {"program": "tap-a"}, "connector:singer:tap-a"),
        ("snowflake", {"account": "a"}, "a.snowflakecomputing.com:443"),
    ],
)
def test_a_displacing_plug_in_keeps_its_credential_binding(type_, settings, receiver):
    uses = destinations.of_credentials(displacing(type_, **settings))

    assert [entry_of(each) for _, each in uses] == [receiver]


def test_the_name_of_a_later_built_in_decides_nothing(monkeypatch):
    connectors = built_in_components().connectors
    assert destinations.are_known(displacing("edi"))

    later = replace(connectors["edi"], spec=replace(connectors["edi"].spec, since="0.9.0"))
    monkeypatch.setattr(destinations, "built_in_connector", {"edi": later}.get)
    assert not destinations.are_known(displacing("edi"))


@pytest.mark.parametrize(("network", "count"), [(None, 1), (sdk.Network(), 0)])
def test_assumed_destinations_get_a_warning_that_refuses_nothing(network, count):
    @sdk.connector("edi", sdk.ConnectorSpec("Own.", {}, EXAMPLE, network=network))
    class Own:
        open = close = test = None

        def __init__(self, settings, credential):
            pass

    registry, findings = discover(extensions=False), Findings("c.yaml", limit=10)
    registry.add(Own)
    given = {"registry": registry, "limits": Limits()}
    file = read_connection(b"connector: edi", findings, stem="c", file="c.yaml", **given)

    assert resolve_connection(file, file.settings, findings, **given)
    assert [(each.hint, each.code) for each in findings.warnings] == count * [
        ("ask its author to set `network` in its ConnectorSpec", "")
    ]


def test_a_declared_host_is_an_endpoint_that_is_probed_without_tls():
    needs = network_dependencies.of_connection(
        "prod", connection(NETWORK, url="acme://a.test", tls=True)
    )

    assert [(each.address, each.tls) for each in needs.endpoints] == [("a.test:7000", "off")]
    assert needs.run_time == ()


@pytest.mark.parametrize(
    "network",
    [
        sdk.Network(urls=("uri",)),
        sdk.Network(urls=("replicas",)),
        sdk.Network(host_and_port=("url", "tls")),
        sdk.Network(credentials={"password": sdk.Network(urls=("uri",))}),
    ],
)
def test_a_field_that_would_stay_unchecked_is_rejected(network):
    with pytest.raises(sdk.InvalidConfig, match="must be a field of the connector"):
        connection(network)


def test_the_declaration_of_a_json_api_adds_to_its_base_url():
    spec = JsonApi.spec("Acme.", example=EXAMPLE, fields=FIELDS, network=NETWORK)

    assert spec.network.urls == ("base_url", "url")
