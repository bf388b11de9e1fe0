"""No setting of any connector lets a deployer name another environment's path, secret or address.

Nothing here opens a connection: each marker is refused before that.
"""

import json
import textwrap
from dataclasses import replace
from functools import partial

import pytest
import yaml

from molecule.access.policy import ADMIN
from molecule.cluster.views import credential_views
from molecule.component.config import Config
from molecule.component.spec import FieldKind
from molecule.definition import package
from molecule.definition.resources import stored_connections
from molecule.model.errors import ApprovalRequired, InvalidInput, StepError
from molecule.model.settings.outbound_list import RECORD_KIND, OutboundList
from molecule.node.access.records.promotion_records import settings_digest
from molecule.node.access.records.record_store import RecordKind
from molecule.node.tenants.named_processes import SettingsChange
from molecule.worker.security import outbound_check
from molecule.worker.security.credential_store import Credentials
from tests.adapters.node.access.callers import user
from tests.adapters.node.deployment_site import REGISTRY
from tests.adapters.node.one_node import WITHIN_S

pytestmark = pytest.mark.slow

HOST, PORT = "127.0.0.77", 7077
"""Stand for a server of `prod`."""
NOT_PLACES = {
    *("user", "role", "access_key", "client_id", "scope", "signing_name", "catalog_auth"),
    *("catalog_headers", "vended_credentials", "credential_key", "encryption"),
    "namespace",  # Only a default: a step may name another, within the connection's `url`.
    "authorization_url",  # Only a browser opens it.
}
"""The settings that differ between environments, but name nothing that a node reaches."""
COMPANIONS = {
    ("iceberg", name): {"url": "s3://lake/raw", "catalog": "https://catalog.test"}
    for name in ("endpoint", "region", "warehouse")
}
"""The settings without which another one has no effect."""


def markers(field, current, folder):
    """Return the ways in which a setting of this kind could name something of `prod`."""
    path, server = f"{folder}/MARKER", f"{HOST}:{PORT}"
    if field.kind is FieldKind.CREDENTIAL:
        return ["env:MARKER", f"file:{path}"]
    if field.kind is FieldKind.TEXTS:
        return [(server,)]
    if field.kind is FieldKind.INTEGER:
        return [PORT]
    scheme = current.partition("://")[0] if "://" in str(current) else "https"
    return [
        f"{scheme}://{server}",
        server,
        HOST,
        path,
        f"sqlite:///{path}",
        f"//{HOST}/a",
        "MARKER",
    ]


def files_of(connector, settings):
    own = {"connection": "place", "connector": connector}
    files = {
        "connections/place.yaml": own,
        "environments/dev.yaml": {"environment": "dev", "connections": {"place": settings}},
    }
    return {path: json.dumps(content).encode() for path, content in files.items()}


async def deploy(api, actor, files):
    """Store the connection without a process, as the console does."""
    path = "connections/place.yaml"
    change = SettingsChange(
        processes=(),
        settings_digest=settings_digest(api.node.state, "dev"),
        deployed=await api.site.deployed.under(actor, "dev", files),
        changes_settings=True,
        instead_of="",
        trigger_on=None,
        edit=partial(stored_connections.with_file, path=path, text=files[path].decode()),
    )
    await api.site.deploy.apply(actor, "dev", files, within_s=WITHIN_S, named=change)


async def is_refused(guard, connection, changed):
    """Return whether a worker refuses the connection with these settings, because of a marker."""
    values = {name: connection.config.anything(name) for name in connection.spec.fields}
    try:
        await outbound_check.require(guard, replace(connection, config=Config(values | changed)))
    except StepError as error:
        # A program's settings appear only as a digest.
        signs = ("marker", HOST, str(PORT), "with the settings")
        return any(each in error.message.lower() for each in signs)
    return False


@pytest.mark.parametrize("connector", sorted(REGISTRY.connectors))
async def test_a_deployer_reaches_no_marker_through_any_setting(api, connector, tmp_path):
    spec, node = REGISTRY.connectors[connector].spec, api.node
    example = yaml.safe_load(textwrap.dedent(spec.example.config))
    files = files_of(connector, example)
    for (owner, _), others in COMPANIONS.items():
        if owner == connector:
            await deploy(api, ADMIN, files_of(connector, example | others))
    await deploy(api, ADMIN, files)
    worker = Credentials()
    worker.put("dev", credential_views.encrypted_for_workers(node.state, "dev").SerializeToString())
    guard, deployed = worker.outbound("dev"), package.Deployed("dev", b"", {})
    connection = package.read_draft_connection("place", files, deployed, REGISTRY, node.limits)
    await outbound_check.require(guard, connection)
    secrets = {name for name, field in spec.fields.items() if field.kind is FieldKind.CREDENTIAL}
    exempt = NOT_PLACES | set(spec.network.not_destinations if spec.network else ())
    reachable = []

    for name in sorted(secrets | (set(spec.addresses) - exempt)):
        field, others = spec.fields[name], COMPANIONS.get((connector, name), {})
        tried = [others | {name: each} for each in markers(field, example.get(name), tmp_path)]
        refused = [each for each in tried if await is_refused(guard, connection, each)]
        if not refused or (name in secrets and refused != tried):
            reachable.append(name)
        for changed in refused:
            files = files_of(connector, example | changed)
            try:
                package.read_draft_connection("place", files, deployed, REGISTRY, node.limits)
            except InvalidInput:
                continue  # The setting is valid only together with others.
            with pytest.raises(ApprovalRequired, match="would newly reach"):
                await deploy(api, user("deployer", "dev"), files)
            break

    assert reachable == []
    assert (await api("GET promotions"))["items"]


MINIO = {"endpoint": "https://minio.test"}
SERVERS = [
    ("sql", {"url": "postgresql://dev@db.test/dev", "tls": "verify"}, {"url": url})
    for url in ("postgresql://dev@db.test/prod", "postgresql://prod@db.test/dev")
] + [
    ("object", {"url": "s3://dev"}, {"url": "s3://devices"}),
    ("object", {"url": "gs://lake/dev"}, {"url": "gs://lake"}),
    ("delta", {"url": "az://lake/dev"}, {"url": "az://lake/prod"}),
    ("iceberg", {"url": "s3://lake/dev", "catalog": "https://c.test"}, {"url": "s3://lake/prod"}),
    ("object", {"url": "s3://dev", **MINIO}, {"endpoint": "https://minio.test/prod"}),
    ("redis", {"url": "rediss://cache.test"}, {"url": "rediss://cache.test/1"}),
    ("amqp", {"url": "amqps://u@broker.test/"}, {"url": "amqps://u@broker.test/prod"}),
    (
        "ftp",
        {"host": "f.test", "user": "u", "password": "shared", "root": "/dev"},
        {"root": "/dev/../prod"},
    ),
    ("singer", {"program": "tap-csv", "config": {"path": "/dev"}}, {"config": {"path": "/prod"}}),
]


@pytest.mark.parametrize("has_list", [False, True])
@pytest.mark.parametrize(("connector", "own", "other"), SERVERS)
async def test_a_grant_covers_one_store_of_a_server(api, connector, own, other, *, has_list):
    """Without a credential of its own, the server cannot tell which environment connects."""
    if has_list:
        entries = {
            "hosts": ["*"],
            "secrets": ["machine:identity"],
            "connectors": ["singer:tap-csv"],
        }
        listed = RecordKind(RECORD_KIND, OutboundList).put("dev", OutboundList.parse(entries))
        await api.site.tenants.gate.grants.records.commit(ADMIN, [listed], within_s=WITHIN_S)
    await deploy(api, ADMIN, files_of(connector, own))

    with pytest.raises(ApprovalRequired, match=r"would newly reach the store [^,]+$"):
        await deploy(api, user("deployer", "dev"), files_of(connector, own | other))


async def test_a_grant_of_a_prefix_covers_the_prefixes_in_it(api):
    await deploy(api, ADMIN, files_of("object", {"url": "s3://lake/dev", **MINIO}))
    inner = files_of("object", {"url": "s3://lake/dev/inbox", **MINIO})

    await deploy(api, user("deployer", "dev"), inner)

    granted = [grant.label for grant in (await api.site.tenants.gate.grants.current("dev")).all]
    assert "store endpoint=https://minio.test url=s3://lake/dev/" in granted
