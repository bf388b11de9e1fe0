"""Prepare `molecule serve --recovery`: a loopback-only node with temporary credentials.

The node gets its own CA, certificate and token, so it needs nothing that may have expired or been
lost. A user who can read the data directory already has access to all of its content.

Invariant: no other user can query the node.
"""

import json
import tempfile
from pathlib import Path

from molecule.cli.local import ca_files, cluster_folder
from molecule.cli.local.ca_files import CertificateSubject
from molecule.cli.local.cluster_folder import write_private
from molecule.config import NodeConfig, TlsFiles
from molecule.supervisor.runtime_folder import socket_folder


def prepare_recovery(config: NodeConfig) -> tuple[NodeConfig, Path]:
    """Return the recovery configuration and the path of a context file for querying the node."""
    # The credentials are deleted with the node's temporary folder.
    folder = Path(tempfile.mkdtemp(prefix="recovery-", dir=socket_folder(config.data)))
    ca, key = ca_files.create_ca(config.cluster, folder)
    subject = CertificateSubject(config.cluster, config.id, (cluster_folder.HOST, "localhost"))
    ca_files.issue_new(ca_files.load_ca(ca, key), subject, folder)
    key.unlink()
    token = cluster_folder.new_token()
    write_private(folder / "token", f"{token}\n")
    write_private(folder / "token.sha256", cluster_folder.digest_of(token))
    http = f"{cluster_folder.HOST}:{config.http.rpartition(':')[2]}"
    context = folder / "context.json"
    content = {"urls": [f"https://{http}"], "ca": ca.name, "token_file": "token"}
    write_private(context, json.dumps(content))
    gateway_tls = TlsFiles(
        ca=str(ca), certificate=str(folder / "gateway.pem"), key=str(folder / "gateway.key")
    )
    overrides = {
        "http": http,
        "http_listen": "",  # It may be a wildcard address.
        "http_tls": gateway_tls,
        "admin_token_file": str(folder / "token.sha256"),
    }
    return config.model_copy(update=overrides), context
