"""Define the file next to the backups from which an empty server gets its configuration.

The file has the same header as a ledger, and one encrypted JSON record.

Invariant: the file never contains the master key.
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import IO, Any, Final

from molecule.config import NodeConfig
from molecule.migrations import node_settings
from molecule.node.backup import file_format
from molecule.node.backup.ledger import Origin
from molecule.rpc.pki import certificate_signing
from molecule.support import shared_config
from molecule.vault import backup_encryption
from molecule.vault.master_keys import MasterKey

SUFFIX: Final = ".settings"


def encode(origin: Origin, config: NodeConfig, members: Mapping[str, str], key: MasterKey) -> bytes:
    """Return the file's content. `members` has the internal address of each member.

    Raises `InvalidConfig` if a file is unreadable, or if a rotation has outdated the CA key.
    """
    certificate_signing.read_authority(Path(config.tls.ca), Path(config.ca_key or ""))
    shared = shared_config.of_node(config)
    shared.files.pop(shared_config.MASTER_KEY, None)
    record = json.dumps({"shared": asdict(shared), "members": dict(members)}).encode()
    encryptor = backup_encryption.FileEncryptor(asdict(origin), key)
    return encryptor.head + encryptor.encrypt(file_format.END + record, is_last=True)


def decode(file: IO[bytes], keys: Sequence[MasterKey]) -> dict[str, Any]:
    """Return `shared` and `members`. Raises `DamagedData` or `CredentialUnavailable`."""
    record = json.loads(b"".join(part for _, part in file_format.read_records(file, keys)))
    record["shared"]["settings"] = node_settings.migrate(record["shared"]["settings"])
    return dict(record)
