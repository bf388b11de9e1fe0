"""Generate credential commands, mostly with the next version and sometimes a stale one."""

from typing import Any, Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.credential import CredentialName
from molecule.wire.v1 import commands_pb2 as wire
from tests.properties.setup_commands import ENVIRONMENT

_NAMES: Final = ("crm-token", "db", "No Name")


def _set(state: ClusterState, a: int, b: int, c: int, _d: int) -> dict[str, Any]:
    sealed = wire.SealedValue(master_key="k", data_key=b"key", value=bytes([c]) * 10)
    result = wire.SetCredential(
        environment=ENVIRONMENT,
        name=_NAMES[a % 3],
        version=state.credentials_version + (b != 7),
        sealed=sealed,
    )
    return {"set_credential": result}


def _wrap(state: ClusterState, a: int, b: int, c: int, _d: int) -> dict[str, Any]:
    known = state.credentials.get(CredentialName(ENVIRONMENT, _NAMES[a % 3]))
    result = wire.WrapCredential(
        environment=ENVIRONMENT,
        name=_NAMES[a % 3],
        version=(known.version if known else 0) + (b == 7),
        master_key="kl"[c % 2],
        data_key=b"other",
    )
    return {"wrap_credential": result}


def _delete(_: ClusterState, a: int, _b: int, _c: int, _d: int) -> dict[str, Any]:
    result = wire.DeleteCredential(environment=ENVIRONMENT, name=_NAMES[a % 3])
    return {"delete_credential": result}


WRITERS: Final = (_set, _wrap, _delete)
WEIGHTS: Final = (3, 1, 1)
