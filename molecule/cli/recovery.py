"""Prepare `molecule serve --recovery`: a loopback-only node with temporary credentials.

The node gets its own CA, certificate and token, so it needs nothing that may have expired or been
lost. A user who can read the data directory already has access to all of its content.

Invariant: no other user can query the node.
"""

import json
import tempfile
from pathlib import Path

from molecule.cli import ca_files, local_files
from molecule.cli.ca_files import Wanted
from molecule.cli.local_files import write_private
from molecule.config import NodeConfig, TlsFiles


def prepared(config: NodeConfig) -> tuple[NodeConfig, Path]:
    """Return the recovery configuration and the path of a context file for querying the node."""
    folder = Path(tempfile.mkdtemp(prefix="molecule-recovery-"))
    ca, key = ca_files.make_authority(config.cluster, folder)
    wanted = Wanted(config.cluster, config.id, (local_files.HOST, "localhost"))
    ca_files.issue_new(ca_files.authority(ca, key), wanted, folder)
    key.unlink()
    token = local_files.new_token()
    write_private(folder / "token", f"{token}\n")
    write_private(folder / "token.sha256", local_files.digest_of(token))
    http = f"{local_files.HOST}:{config.http.rpartition(':')[2]}"
    context = folder / "context.json"
    told = {"urls": [f"https://{http}"], "ca": ca.name, "token_file": "token"}
    write_private(context, json.dumps(told))
    front = TlsFiles(
        ca=str(ca), certificate=str(folder / "gateway.pem"), key=str(folder / "gateway.key")
    )
    changed = {
        "http": http,
        "http_listen": "",  # It may be a wildcard address.
        "http_tls": front,
        "admin_token_file": str(folder / "token.sha256"),
    }
    return config.model_copy(update=changed), context
