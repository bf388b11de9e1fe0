"""A repository in which one cluster plays both partners, and PEER sends a file to SHOP."""

import json

from tests.connectors.as2.identities import make_identity

ENVIRONMENT = "trading"
_STEPS = """molecule: 2
process: as2-send
owner: tests@example.com
trigger: {type: manual}
steps:
  - {id: read, type: file.read, connection: as2-files, path: "${name}", format: bytes, large: true}
  - id: send
    type: as2.send
    connection: as-peer
    filename: received
    effect: idempotent
    timeout: 5m
    retry: {max: 30}
"""
_LISTENER = """molecule: 2
process: as2-NAME
owner: tests@example.com
trigger: {type: as2.listen, connection: as-NAME}
options: {track: {message: $trigger.message.id}}
steps:
  - id: write
    type: file.write
    connection: as2-files
    path: ${$trigger.message.filename}
    format: bytes
"""


def credentials():
    """Return the values of the credentials by name."""
    identities = {name: make_identity(name.upper()) for name in ("shop", "peer")}
    return {f"{name}-identity": each.pem for name, each in identities.items()} | {
        f"{name}-certificate": each.certificate for name, each in identities.items()
    }


def files(folder, ports, *, compress=False, triggers="on", **peer_addresses):
    """Return the files. `ports` has the listening ports of `shop` and `peer`."""
    result = {
        "processes/as2-send.yaml": _STEPS,
        "connections/as2-files.yaml": "connection: as2-files\nconnector: file\n",
    }
    addresses = {"as2-files": {"root": str(folder)}}
    for name, other in (("shop", "peer"), ("peer", "shop")):
        options = {"local_id": name.upper(), "partner_id": other.upper(), "compress": compress}
        connection = {"connection": f"as-{name}", "connector": "as2", "options": options}
        result[f"connections/as-{name}.yaml"] = json.dumps(connection)
        result[f"processes/as2-{name}.yaml"] = _LISTENER.replace("NAME", name)
        addresses[f"as-{name}"] = {
            "listen": f"127.0.0.1:{ports[name]}",
            "base_url": f"http://127.0.0.1:{ports[other]}/as2",
            "identity": f"{name}-identity",
            "partner_certificate": f"{other}-certificate",
        }
    addresses["as-peer"] |= peer_addresses
    environment = {"environment": ENVIRONMENT, "connections": addresses}
    environment["triggers"] = {"as2-shop": triggers, "as2-peer": triggers}
    return result | {f"environments/{ENVIRONMENT}.yaml": json.dumps(environment)}
