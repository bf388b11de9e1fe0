"""Operations on the outbound allow list of an environment."""

from typing import Final, TypedDict

from molecule.model.operations.base import ActionOperation, NoArguments, ReadOperation
from molecule.model.operations.scopes import Scope

_CHANGE: Final = "environment.outbound"
"""Checked cluster-wide, so that a tenant cannot lift its own restrictions."""


class OutboundEntries(TypedDict, total=False):
    """Entries of an allow list."""

    hosts: list[str]
    ports: list[str]
    file_roots: list[str]
    secrets: list[str]
    connectors: list[str]
    sites: list[str]


GET_OUTBOUND = ReadOperation(
    "outbound", permission="connection.list", scope=Scope.ENVIRONMENT, redact=False
)
SET_OUTBOUND = ActionOperation(
    "set_outbound", OutboundEntries, permission=_CHANGE, idempotent=True, redact=False
)
ALLOW_OUTBOUND = ActionOperation(
    "allow_outbound", OutboundEntries, permission=_CHANGE, idempotent=True, redact=False
)
CLEAR_OUTBOUND = ActionOperation(
    "clear_outbound", NoArguments, permission=_CHANGE, idempotent=True, redact=False
)
