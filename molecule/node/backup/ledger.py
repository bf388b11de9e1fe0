"""Define the ledger: the latest copy of the records that a restore must not roll back.

A ledger file is encrypted like a backup. Its header holds the `Origin`, and its chunks hold the
records as a compressed `ChangeAccess` message.
"""

import zlib
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from itertools import product
from typing import IO, Final

from pydantic import TypeAdapter, ValidationError

from molecule.cluster.snapshot import credential_rows
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import DamagedData
from molecule.model.settings import credential_bindings, outbound_grants, outbound_list
from molecule.node.access import promotion_rules
from molecule.node.access.identity import provisioned
from molecule.node.access.identity.records import SESSIONS, TOKENS, USERS
from molecule.node.access.rights_directory import GRANTS, ROLES
from molecule.node.backup import file_format
from molecule.vault import backup_encryption
from molecule.vault.master_keys import MasterKey
from molecule.wire.v1 import commands_pb2 as c

SUFFIX: Final = ".ledger"
ERASURE_KIND: Final = "erasure"
CREDENTIAL_KIND: Final = "credential"
"""Stands for the credentials, which are not records. Each value is a `SetCredential` message."""
_NEVER_ADDED: Final = ("site", "site_invitation")
"""A hub can lose a site through the ledger. A new site needs more than these records."""
KINDS: Final = (
    *(kind.name for kind in (USERS, TOKENS, SESSIONS, ROLES, GRANTS)),
    *provisioned.KINDS,
    "second_factor",
    ERASURE_KIND,
    "legal_hold",  # A repeated erasure must spare what a later hold protects.
    "retention_policy",
    outbound_grants.RECORD_KIND,
    outbound_list.RECORD_KIND,
    credential_bindings.RECORD_KIND,
    promotion_rules.RULES.name,
    "site_policy",
    "site_credential",
    "site_removed",
    *_NEVER_ADDED,
    CREDENTIAL_KIND,
)
_RECORDS: Final = b"R"
_CHUNK_BYTES: Final = 1024 * 1024

Records = Mapping[tuple[str, str], tuple[bytes, int]]
"""The value and expiry time of each record, by kind and name."""


@dataclass(frozen=True, slots=True)
class Origin:
    """The cluster and the point in its log from which a ledger was copied."""

    cluster: str
    generation: int
    index: int
    written_at_ms: int
    directory_ids: tuple[str, ...]
    """Those of current and former members, which tell clusters of the same name apart."""
    kinds: tuple[str, ...] = KINDS
    """The kinds that the writer's release copies. The ledger says nothing about other kinds."""

    @property
    def position(self) -> tuple[int, int]:
        """A value that is greater for a later state."""
        return self.generation, self.index


def forks(origins: Sequence[Origin], generation: int) -> set[int]:
    """Return the later generations that started while an earlier one, from `generation`, went on.

    A trial restore leaves such a generation behind. A generation's number is its start time.
    """
    return {
        later.generation
        for later, earlier in product(origins, repeat=2)
        if generation <= earlier.generation < later.generation < earlier.written_at_ms
    }


def abandoned(origins: Sequence[Origin], generation: int, at_ms: int) -> set[int]:
    """Return the forks that do not continue the data of `generation` at the time `at_ms`."""
    return {each for each in forks(origins, generation) if each < at_ms}


def records_of(state: ClusterState, kinds: Sequence[str] = KINDS) -> Records:
    """Return the records for a ledger. Sessions change often, so only their names are kept."""
    records = {
        (kind, name): (b"", 0) if kind == SESSIONS.name else (record.value, record.expires_at_ms)
        for kind in kinds
        for name, record in state.access.kinds.get(kind, {}).items()
    }
    for key, credential in state.credentials.items() if CREDENTIAL_KIND in kinds else ():
        actor_kind, _, actor_name = credential.actor.partition(":")
        command = c.SetCredential(
            environment=key.environment,
            name=key.name,
            version=credential.version,
            sealed=credential_rows.encrypted_value(credential),
            actor=c.Actor(kind=actor_kind, name=actor_name),
            from_ledger=True,
        )
        records[CREDENTIAL_KIND, "/".join(key)] = command.SerializeToString(deterministic=True), 0
    return records


def credential_command(change: c.AccessChange, actor: c.Actor) -> c.Command:
    """Return the command for a change of `CREDENTIAL_KIND`."""
    if change.value:
        return c.Command(version=1, set_credential=c.SetCredential.FromString(change.value))
    environment, _, name = change.name.partition("/")
    deletion = c.DeleteCredential(environment=environment, name=name, actor=actor)
    return c.Command(version=1, delete_credential=deletion)


def changes_between(restored: Records, latest: Records) -> list[c.AccessChange]:
    """Return the changes that bring restored records up to date. No erasure is ever dropped."""
    deletions = [
        c.AccessChange(kind=kind, name=name)
        for kind, name in sorted(restored.keys() - latest.keys())
        if kind != ERASURE_KIND
    ]
    changed = {
        key: record
        for key, record in latest.items()
        if restored.get(key) != record and (key in restored or key[0] not in _NEVER_ADDED)
    }
    return deletions + [change for change in _as_changes(changed) if change.value]


def encode(origin: Origin, records: Records, key: MasterKey) -> bytes:
    """Return the content of a ledger file."""
    content = zlib.compress(c.ChangeAccess(changes=_as_changes(records)).SerializeToString())
    encryptor = backup_encryption.FileEncryptor(asdict(origin), key)
    chunks = [
        encryptor.encrypt(_RECORDS + content[start : start + _CHUNK_BYTES])
        for start in range(0, len(content), _CHUNK_BYTES)
    ]
    return b"".join([encryptor.head, *chunks, encryptor.encrypt(file_format.END, is_last=True)])


def read_origin(file: IO[bytes]) -> Origin:
    """Return the header, which only `read_records` authenticates. Raises `DamagedData`."""
    try:
        return TypeAdapter(Origin).validate_json(file.readline(backup_encryption.HEAD_BYTES_MAX))
    except ValidationError:
        raise DamagedData("the file is damaged") from None


def read_records(file: IO[bytes], keys: Sequence[MasterKey]) -> Records:
    """Decrypt a whole ledger file. Raises `DamagedData` or `CredentialUnavailable`."""
    try:
        content = b"".join(chunk for _, chunk in file_format.read_records(file, keys))
    except DamagedData, KeyError, TypeError:
        raise DamagedData("the file is damaged") from None
    changes = c.ChangeAccess.FromString(zlib.decompress(content)).changes
    return {(each.kind, each.name): (each.value, each.expires_at_ms) for each in changes}


def _as_changes(records: Records) -> list[c.AccessChange]:
    return [
        c.AccessChange(kind=kind, name=name, value=value, expires_at_ms=expires_at_ms)
        for (kind, name), (value, expires_at_ms) in records.items()
    ]
