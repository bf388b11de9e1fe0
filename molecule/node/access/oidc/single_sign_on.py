"""Turn the users of the OIDC provider into actors and sessions.

Invariant: a user of the provider never acts under the name of a local user.
"""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Final

from molecule.access import grants
from molecule.access.built_in_roles import BUILT_IN_ROLES
from molecule.access.grants import Grant, Right
from molecule.access.policy import Actor
from molecule.model.errors import Conflict, Forbidden, Unauthenticated
from molecule.model.operations.access import identity as identity_operations
from molecule.model.operations.declaration.base import NoArguments
from molecule.node.access.external_credentials import is_jwt
from molecule.node.access.identity import provisioned
from molecule.node.access.identity.records import USERS
from molecule.node.access.identity.session_store import SessionStore
from molecule.node.access.identity.token_resolver import IdentityDirectory
from molecule.node.access.oidc.claims import OidcIdentity
from molecule.node.access.records.record_store import RecordStore
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.wire.v1 import door_pb2 as d

if TYPE_CHECKING:
    from molecule.node.access.oidc.client import OidcClient

PROVIDER: Final = "oidc"
_NOT_CONFIGURED: Final = "single sign-on is not configured: set `oidc` in every voter's settings"
_GROUPS_SHOWN_MAX: Final = 20
_ADMIN_RIGHTS: Final = grants.resolve([Grant("", "admin")], BUILT_IN_ROLES)


class SingleSignOn:
    """Authenticates OIDC bearer tokens and handles the sign-in operations."""

    def __init__(
        self,
        client: "OidcClient | None",
        *,
        directory: IdentityDirectory,
        sessions: SessionStore,
        records: RecordStore,
    ) -> None:
        self._client, self._directory = client, directory
        self._sessions, self._records = sessions, records

    def configured_rights(self, groups: Sequence[str]) -> tuple[Right, ...]:
        """Return an admin's rights if one of the groups is the `admin_group`."""
        is_admin = self._client is not None and self._client.settings.admin_group in groups
        return _ADMIN_RIGHTS if is_admin else ()

    async def authenticate(self, credentials: d.Credentials) -> Actor | None:
        """Return the actor of an OIDC bearer token, or None for other credentials."""
        if not is_jwt(credentials.bearer):
            return None
        if self._client is None:
            raise Unauthenticated(f"the bearer token is a JWT, but {_NOT_CONFIGURED}")
        identity = await self._client.identify_bearer(credentials.bearer)
        await self._directory.require_recent_replica()
        return self._admit(identity)

    @handles_read(identity_operations.LIST_SIGN_IN_METHODS)
    async def list_methods(self, _name: str, _query: Mapping[str, str]) -> View:
        """List the ways in which a user can sign in."""
        methods = {
            "password": self._directory.has_password_sign_in(),
            "oidc": self._client is not None,
        }
        view = {"methods": [name for name, is_available in methods.items() if is_available]}
        return view if self._directory.allows_local_sign_in else {**view, "local_sign_in": False}

    @handles_action(identity_operations.START_OIDC_SIGN_IN)
    async def start(self, call: ActionCall[identity_operations.AuthorizationArguments]) -> View:
        """Return the URL to which the browser is redirected."""
        return {"url": await self._require_client().authorization_url(call.arguments["secret"])}

    @handles_action(identity_operations.FINISH_OIDC_SIGN_IN)
    async def finish(self, call: ActionCall[identity_operations.CallbackArguments]) -> View:
        """Redeem the authorization code and start a session."""
        arguments = call.arguments
        client = self._require_client()
        identity = await client.redeem_code(arguments["secret"], arguments["response"])
        return await self._start_session(identity, arguments["address"], call.within_s)

    @handles_action(identity_operations.START_DEVICE_SIGN_IN)
    async def start_device(self, _call: ActionCall[NoArguments]) -> View:
        """Start a device authorization."""
        return await self._require_client().start_device_flow()

    @handles_action(identity_operations.POLL_DEVICE_SIGN_IN)
    async def poll_device(self, call: ActionCall[identity_operations.DeviceArguments]) -> View:
        """Start a session if the user has confirmed the device authorization."""
        result = await self._require_client().poll_device_flow(call.arguments["device_code"])
        if isinstance(result, str):
            return {"state": result}
        session = await self._start_session(result, call.arguments["address"], call.within_s)
        return {"state": "signed_in", **session}

    async def _start_session(self, identity: OidcIdentity, address: str, within_s: float) -> View:
        self._admit(identity)
        return await self._sessions.create(
            identity.name,
            provider=PROVIDER,
            groups=identity.groups,
            address=address,
            within_s=within_s,
        )

    def _admit(self, identity: OidcIdentity) -> Actor:
        """Return the identity's actor. Raises `Forbidden` if it may not use the cluster."""
        if self._records.record(USERS, identity.name) is not None:
            raise Forbidden(
                f"{identity.name} is the name of a local user, so it cannot be used through "
                "single sign-on; ask an admin to delete the local user",
                refused_user=f"user:{identity.name}",
            )
        provisioned.require_active(self._records, identity.name)
        actor = self._directory.user_actor(identity.name, identity.groups)
        if not actor.rights:
            groups = ", ".join(actor.groups[:_GROUPS_SHOWN_MAX]) or "none were sent"
            raise Forbidden(
                f"{actor.subject} has no access to this cluster; ask an admin to grant a role to "
                f"the user or to one of their groups ({groups})",
                refused_user=actor.subject,
            )
        return actor

    def _require_client(self) -> "OidcClient":
        if self._client is None:
            raise Conflict(_NOT_CONFIGURED)
        return self._client
