"""Set and delete credentials, and rewrap them with a new master key.

A value is encrypted here, before anything is proposed.

Invariant: a plaintext value never appears in a command, response or message, and this process never
decrypts one.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

from molecule.access.policy import Actor, ActorKind
from molecule.cluster.snapshot import credential_rows
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Outcome, Rejected
from molecule.cluster.state.records.credential import CredentialName
from molecule.cluster.views import credential_views
from molecule.cluster.views.assigned_work import Work
from molecule.config import Limits
from molecule.model.errors import Conflict, InvalidInput, LimitExceeded, MoleculeError, NotFound
from molecule.model.naming import credential_references
from molecule.model.operations.connections import (
    DELETE_CREDENTIAL,
    REWRAP_CREDENTIALS,
    SET_CREDENTIAL,
    CredentialArguments,
)
from molecule.model.operations.declaration.base import NoArguments
from molecule.node.access.records import site_attachment_records
from molecule.node.access.work_credentials import WorkCredentials
from molecule.node.backup.runner import BackupRunner
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.node.tenants.binding_store import BindingStore
from molecule.vault.vault import Vault
from molecule.wire.v1 import commands_pb2 as c

_BACKUP_WAIT_S: Final = 2.0
_TRIGGER_CHECK_S: Final = 4.0
"""The time allowed for finding a credential's triggers. Those not checked by then restart."""


class CredentialActions:
    """Encrypts and proposes credential changes. A credential is named `ENVIRONMENT/NAME`."""

    def __init__(
        self,
        *,
        vault: Vault,
        forwarder: Forwarder,
        state: Callable[[], ClusterState],
        limits: Limits,
        rewrap_records: Sequence[Callable[[Actor, float], Awaitable[int]]] = (),
        backups: BackupRunner | None = None,
        work_credentials: WorkCredentials | None = None,
        bindings: BindingStore | None = None,
    ) -> None:
        """Create the handlers. `backups` is None if this node has no backup destination."""
        self._backups = backups
        self._bindings = bindings
        self._work_credentials = work_credentials
        self._rewrap_records = rewrap_records
        self._vault = vault
        self._forwarder = forwarder
        self._state = state
        self._limits = limits

    @handles_action(SET_CREDENTIAL)
    async def _handle_set(self, call: ActionCall[CredentialArguments]) -> View:
        return await self.store(
            call.actor, parse_name(call.name), call.arguments, within_s=call.within_s
        )

    @handles_action(DELETE_CREDENTIAL)
    async def _handle_delete(self, call: ActionCall[NoArguments]) -> View:
        return await self._delete(call.actor, parse_name(call.name), within_s=call.within_s)

    @handles_action(REWRAP_CREDENTIALS)
    async def _handle_wrap(self, call: ActionCall[NoArguments]) -> View:
        """Rewrap the credentials of the named environment, or of all if the name is empty."""
        view = await self._wrap(call.actor, call.name, within_s=call.within_s)
        if self._backups is None or self._backups.settings is None or call.name:
            return view
        # Earlier backups hold credentials that only the old key opens, whatever encrypts the file.
        await call.barrier.catch_up()
        index = self._state().index
        try:
            await self._backups.request_backup(within_s=_BACKUP_WAIT_S)
        except MoleculeError as error:
            raise Conflict(
                "the credentials use the new master key, but no backup does yet: "
                f"{error.message}. Keep the old key until this command succeeds"
            ) from None
        return {**view, "backup_index": index}

    async def store(
        self,
        actor: Actor,
        name: CredentialName,
        fields: CredentialArguments,
        *,
        within_s: float,
    ) -> View:
        """Encrypt and commit a value. The caller has checked the actor's permission."""
        value = read_value(fields, self._limits)
        await self._vault.load()
        if self._bindings is not None and actor.kind is not ActorKind.HUB:
            check_precondition(name, fields, exists=name in self._state().credentials)
            await self._bindings.adopt(actor, name.environment, name.name)
        unaffected = await self._unaffected_triggers(name)
        state = self._state()
        _require_not_local(state, actor, name)
        check_precondition(name, fields, exists=name in state.credentials)
        version = state.credentials_version + 1
        encrypted = self._vault.seal(
            value, environment=name.environment, name=name.name, version=version
        )
        command = c.SetCredential(
            environment=name.environment,
            name=name.name,
            version=version,
            sealed=encrypted,
            unaffected=unaffected,
            actor=protobuf_conversion.actor_to_wire(actor),
        )
        outcome = await self._propose(
            c.Command(version=1, set_credential=command), within_s=within_s
        )
        if isinstance(outcome, Rejected):
            raise self._rejection_error(outcome, name)
        return {
            "environment": name.environment,
            "credential": name.name,
            "version": version,
            "master_key": encrypted.master_key,
        }

    async def _delete(self, actor: Actor, name: CredentialName, *, within_s: float) -> View:
        _require_not_local(self._state(), actor, name)
        credential = self._state().credentials.get(name)
        if credential is None:
            raise self._rejection_error(Rejected("unknown_credential"), name)
        command = c.DeleteCredential(
            environment=name.environment,
            name=name.name,
            actor=protobuf_conversion.actor_to_wire(actor),
            unaffected=await self._unaffected_triggers(name),
        )
        outcome = await self._propose(
            c.Command(version=1, delete_credential=command), within_s=within_s
        )
        if isinstance(outcome, Rejected):
            raise self._rejection_error(outcome, name)
        return credential_views.credential_view(name, credential)

    async def _unaffected_triggers(self, name: CredentialName) -> c.UnaffectedTriggers | None:
        """Return the running triggers whose processes certainly do not use the credential."""
        state = self._state()
        environment = state.environments.get(name.environment)
        if environment is None or self._work_credentials is None:
            return None
        unaffected = c.UnaffectedTriggers(environment_digest=environment.digest)
        running = [
            Work(trigger.environment, trigger.process, trigger.version)
            for trigger in state.triggers.values()
            if trigger.environment == name.environment
        ]
        with contextlib.suppress(TimeoutError, MoleculeError):
            async with asyncio.timeout(_TRIGGER_CHECK_S):
                for work in running:
                    if name.name not in await self._work_credentials.names(
                        work, environment.digest
                    ):
                        unaffected.triggers.add(process=work.process, version=work.version)
        return unaffected

    async def _wrap(self, actor: Actor, environment: str, *, within_s: float) -> View:
        """Rewrap every data key with this node's first master key, without decrypting any value.

        After a failure the remaining keys are unchanged, and repeating the action continues with
        them.
        """
        await self._vault.load()
        master_key, wrapped = self._vault.encryption_key_id, 0
        for name, credential in sorted(self._state().credentials.items()):
            if credential.master_key == master_key or environment not in ("", name.environment):
                continue
            encrypted = self._vault.rewrap(
                credential_rows.encrypted_value(credential),
                environment=name.environment,
                name=name.name,
                version=credential.version,
            )
            command = c.WrapCredential(
                environment=name.environment,
                name=name.name,
                version=credential.version,
                master_key=encrypted.master_key,
                data_key=encrypted.data_key,
                actor=protobuf_conversion.actor_to_wire(actor),
            )
            outcome = await self._propose(
                c.Command(version=1, wrap_credential=command), within_s=within_s
            )
            # A credential that was deleted in the meantime needs no rewrapping.
            if isinstance(outcome, Rejected) and outcome.reason != "unknown_credential":
                raise self._rejection_error(outcome, name)
            wrapped += 1
        if not environment:
            for rewrap in self._rewrap_records:
                wrapped += await rewrap(actor, within_s)
        return {"master_key": master_key, "wrapped": wrapped}

    async def _propose(self, command: c.Command, *, within_s: float) -> Outcome:
        # A retry after an unknown outcome could overwrite a change that was made in between.
        result = await self._forwarder.propose_with_retry(
            [command], within_s=within_s, repeat_unknown=False
        )
        return result.outcomes[0]

    def _rejection_error(self, rejected: Rejected, name: CredentialName) -> MoleculeError:
        if rejected.reason == "limit":
            limit = str(rejected.facts["limit"])
            allowed = getattr(self._limits, limit)
            message = (
                f"cannot store credential {name.name}: the limit {limit} ({allowed}) has been "
                "reached"
            )
            return Conflict(message, limit=limit)
        return rejections.rejection_error(
            rejected, environment=name.environment, credential=name.name
        )


def _require_not_local(state: ClusterState, actor: Actor, name: CredentialName) -> None:
    existing = state.credentials.get(name)
    if (
        actor.kind is ActorKind.HUB
        and existing
        and not site_attachment_records.is_from_hub(existing.actor)
    ):
        raise Conflict(
            f"the credential {name.name} was set at the site, so the hub cannot change it"
        )


def read_value(fields: CredentialArguments, limits: Limits) -> str:
    """Return the request's value. Raises `LimitExceeded`."""
    value, allowed = str(fields["value"]), limits.credential_bytes_max
    if (size_bytes := len(value.encode())) > allowed:
        raise LimitExceeded(limit="credential_bytes_max", allowed=allowed, asked=size_bytes)
    return value


def parse_name(text: str) -> CredentialName:
    """Parse `ENVIRONMENT/NAME`. Raises `InvalidInput`."""
    environment, _, name = text.partition("/")
    if not credential_references.is_name(name):
        raise InvalidInput(
            "a credential name may contain only lowercase letters, digits, '-', '_' and "
            f"'.', and at most {credential_references.NAME_LENGTH_MAX} characters (for example "
            "crm-token)",
            field="credential",
        )
    return CredentialName(environment, name)


def check_precondition(name: CredentialName, fields: CredentialArguments, *, exists: bool) -> None:
    """Raise unless the request's `if` condition holds."""
    condition = fields.get("if", "always")
    if condition == "present" and not exists:
        raise NotFound(
            f"environment {name.environment} has no credential {name.name}: set it first"
        )
    if condition == "absent" and exists:
        raise Conflict(
            f"environment {name.environment} already has a credential {name.name}: rotate it "
            "instead"
        )
