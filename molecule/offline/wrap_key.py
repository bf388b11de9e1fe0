"""Write a master key file whose keys are wrapped by Vault Transit."""

import os
from pathlib import Path
from typing import Any

from molecule.config import NodeConfig
from molecule.model.errors import Conflict, InvalidConfig
from molecule.vault import master_keys
from molecule.vault.master_keys import KEY_BYTES, MasterKey
from molecule.vault.vault_client import client_for


def write_wrapped_keys(config: NodeConfig, out: Path, *, is_new: bool) -> dict[str, Any]:
    """Wrap the node's master keys, or a new key, into the new file `out`. Return their ids."""
    if config.vault is None:
        raise InvalidConfig("add the `vault` settings to the node's configuration first")
    if out.exists():
        raise Conflict(f"{out} already exists: choose another --out, so that no key is lost")
    if is_new:
        keys: tuple[MasterKey, ...] = (MasterKey(os.urandom(KEY_BYTES)),)
    elif config.master_key is None:
        raise InvalidConfig("the configuration has no `master_key` to wrap: pass --new")
    else:
        keys = master_keys.read(config.master_key, config.vault)
    client = client_for(config.vault)
    lines = [client.wrap(key.secret) for key in keys]
    for line in lines:
        # The operator deletes the plaintext next, so prove that the policy allows unwrapping.
        client.unwrap(line)
    with os.fdopen(os.open(out, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w") as file:
        file.write("\n".join(lines) + "\n")
        file.flush()
        os.fsync(file.fileno())
    return {"file": str(out), "master_keys": [key.id for key in keys]}
