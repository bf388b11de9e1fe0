"""Set and delete credentials, and rewrap them with a new master key.

A value is encrypted here, before anything is proposed.

Invariant: a plaintext value never appears in a command, response or message, and this process never
decrypts one.
"""

from collections.abc import Callable, Mapping
from typing import Any

from molecule.access import policy
from molecule.access.policy import Action, Actor
from molecule.cluster import apply_credentials, credential_rows, credential_views
from molecule.cluster.credential import CredentialName
from molecule.cluster.outcome import Outcome, Rejected
from molecule.cluster.state import ClusterState
from molecule.config import Limits
from molecule.model import credentials
from molecule.model.errors import Conflict, InvalidInput, LimitExceeded, MoleculeError, NotFound
from molecule.node import refusals, wire
from molecule.node.forwarder import Forwarder
from molecule.vault.vault import Vault
from molecule.wire.v1 import commands_pb2 as c

View = Mapping[str, Any]


class CredentialActions:
    """Encrypts and proposes credential changes. The caller should catch up the replica first."""

    def __init__(
        self,
        *,
        vault: Vault,
        forwarder: Forwarder,
        state: Callable[[], ClusterState],
        limits: Limits,
    ) -> None:
        self._vault = vault
        self._forwarder = forwarder
        self._state = state
        self._limits = limits

    async def act(
        self, what: str, actor: Actor, name: str, fields: Mapping[str, Any], *, within_s: float
    ) -> View:
        """Carry out a credential action.

        `name` is `ENVIRONMENT/NAME`. For `credential_wrap` it is an environment, or empty for all
        environments.
        """
        policy.check(actor, Action.SET_CREDENTIAL)
        if self._state().rules_version < apply_credentials.RULES:
            # A node running the previous version would halt on this command.
            raise refusals.error_of(Rejected("older_rules"))
        match what:
            case "credential_set":
                return await self._set(actor, _named(name), fields, within_s=within_s)
            case "credential_delete":
                return await self._delete(actor, _named(name), within_s=within_s)
            case _:
                return await self._wrap(actor, name, within_s=within_s)

    async def _set(
        self, actor: Actor, name: CredentialName, fields: Mapping[str, Any], *, within_s: float
    ) -> View:
        value = str(fields["value"])
        allowed = self._limits.credential_bytes_max
        if len(value.encode()) > allowed:
            asked = len(value.encode())
            raise LimitExceeded(limit="credential_bytes_max", allowed=allowed, asked=asked)
        state = self._state()
        _check_there(name, fields, is_there=name in state.credentials)
        version = state.credentials_version + 1
        sealed = self._vault.seal(
            value, environment=name.environment, name=name.name, version=version
        )
        said = c.SetCredential(
            environment=name.environment,
            name=name.name,
            version=version,
            sealed=sealed,
            actor=wire.actor_to_wire(actor),
        )
        outcome = await self._say(c.Command(version=1, set_credential=said), within_s=within_s)
        if isinstance(outcome, Rejected):
            raise self._refused(outcome, name)
        return {
            "environment": name.environment,
            "credential": name.name,
            "version": version,
            "master_key": sealed.master_key,
        }

    async def _delete(self, actor: Actor, name: CredentialName, *, within_s: float) -> View:
        known = self._state().credentials.get(name)
        if known is None:
            raise self._refused(Rejected("unknown_credential"), name)
        said = c.DeleteCredential(
            environment=name.environment, name=name.name, actor=wire.actor_to_wire(actor)
        )
        outcome = await self._say(c.Command(version=1, delete_credential=said), within_s=within_s)
        if isinstance(outcome, Rejected):
            raise self._refused(outcome, name)
        return credential_views.credential(name, known)

    async def _wrap(self, actor: Actor, environment: str, *, within_s: float) -> View:
        """Rewrap every data key with this node's first master key, without decrypting any value.

        After a failure the remaining keys are unchanged, and repeating the action continues with
        them.
        """
        master_key, wrapped = self._vault.sealing_key, 0
        for name, known in sorted(self._state().credentials.items()):
            if known.master_key == master_key or environment not in ("", name.environment):
                continue
            sealed = self._vault.wrap(
                credential_rows.sealed(known),
                environment=name.environment,
                name=name.name,
                version=known.version,
            )
            said = c.WrapCredential(
                environment=name.environment,
                name=name.name,
                version=known.version,
                master_key=sealed.master_key,
                data_key=sealed.data_key,
                actor=wire.actor_to_wire(actor),
            )
            outcome = await self._say(c.Command(version=1, wrap_credential=said), within_s=within_s)
            # A credential that was deleted in the meantime needs no rewrapping.
            if isinstance(outcome, Rejected) and outcome.reason != "unknown_credential":
                raise self._refused(outcome, name)
            wrapped += 1
        return {"master_key": master_key, "wrapped": wrapped}

    async def _say(self, command: c.Command, *, within_s: float) -> Outcome:
        # A retry after an unknown outcome could overwrite a change that was made in between.
        result = await self._forwarder.insist([command], within_s=within_s, repeat_unknown=False)
        return result.outcomes[0]

    def _refused(self, rejected: Rejected, name: CredentialName) -> MoleculeError:
        if rejected.reason == "limit":
            limit = str(rejected.facts["limit"])
            allowed = getattr(self._limits, limit)
            message = (
                f"cannot store credential {name.name}: the limit {limit} ({allowed}) has been "
                "reached"
            )
            return Conflict(message, limit=limit)
        return refusals.error_of(rejected, environment=name.environment, credential=name.name)


def _named(text: str) -> CredentialName:
    environment, _, name = text.partition("/")
    if not credentials.is_name(name):
        raise InvalidInput(
            "a credential name may contain only lowercase letters, digits, '-', '_' and "
            f"'.', and at most {credentials.NAME_LENGTH_MAX} characters (for example "
            "crm-token)",
            field="credential",
        )
    return CredentialName(environment, name)


def _check_there(name: CredentialName, fields: Mapping[str, Any], *, is_there: bool) -> None:
    condition = fields.get("if", "always")
    if condition == "present" and not is_there:
        raise NotFound(
            f"environment {name.environment} has no credential {name.name}: set it first"
        )
    if condition == "absent" and is_there:
        raise Conflict(
            f"environment {name.environment} already has a credential {name.name}: rotate it "
            "instead"
        )
