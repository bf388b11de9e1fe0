"""Sign in local and LDAP users with a password and, where needed, a second factor."""

from dataclasses import dataclass
from typing import Final

from molecule.model.errors import EnrollmentRequired, Forbidden, Unauthenticated
from molecule.model.operations.access import identity
from molecule.model.settings.security_settings import SecuritySettings
from molecule.node.access.identity import totp
from molecule.node.access.identity.password_check import PasswordCheck
from molecule.node.access.identity.records import LOCAL, SESSIONS, Account
from molecule.node.access.identity.second_factors import SecondFactors
from molecule.node.access.identity.session_store import SessionStore
from molecule.node.access.identity.token_resolver import IdentityDirectory
from molecule.node.operation_handlers import ActionCall, View, handles_action

_GROUPS_SHOWN_MAX: Final = 20


@dataclass(frozen=True)
class PasswordSignIn:
    """Handles the operations that take a password instead of a session."""

    check: PasswordCheck
    factors: SecondFactors
    sessions: SessionStore
    directory: IdentityDirectory
    security: SecuritySettings

    @handles_action(identity.SIGN_IN)
    async def sign_in(self, call: ActionCall[identity.SessionArguments]) -> View:
        """Start a session and return its secret. An enrollment ends the user's other sessions."""
        account = await self._authenticate(call.name, call.arguments)
        code, address = call.arguments["code"], call.arguments["address"]
        if call.arguments["enroll"]:
            with self.check.throttled(account.name, address):
                proof = await self.factors.confirm_enrollment(account, code)
        else:
            proof = await self.factors.check(account, code, within_s=call.within_s)
        if proof.method == "none" and self.security.requires_totp:
            raise EnrollmentRequired(
                "this cluster requires a second factor; sign in with the console or with "
                "`molecule login` to set one up"
            )
        ended = self.sessions.ids_of(account.name) if proof.method == "enrolled" else ()
        session = await self.sessions.create(
            account.name,
            provider=account.provider,
            groups=account.groups,
            address=address,
            user_stamp=account.stamp,
            second_factor=proof.method,
            also=[*proof.changes, *map(SESSIONS.delete, ended)],
            within_s=call.within_s,
        )
        codes = list(proof.new_recovery_codes)
        return {**session, "recovery_codes": codes} if codes else session

    @handles_action(identity.START_ENROLLMENT)
    async def start_enrollment(self, call: ActionCall[identity.CodeArguments]) -> View:
        """Return a new key for an authenticator app. A sign-in with its code confirms it."""
        account = await self._authenticate(call.name, call.arguments)
        secret = await self.factors.start_enrollment(
            account, call.arguments["code"], within_s=call.within_s
        )
        uri = totp.provisioning_uri(secret, user=account.name, issuer=self.security.totp_issuer)
        return {"secret": secret, "uri": uri}

    async def _authenticate(self, name: str, arguments: identity.SignInArguments) -> Account:
        account = await self.check.verify(name, arguments["password"], arguments["address"])
        if account is None:
            message = "the user name or password is wrong, or the user is disabled"
            if not self.security.local_sign_in:
                message += "; only users of the directory can sign in with a password"
            raise Unauthenticated(message)
        actor = self.directory.user_actor(account.name, account.groups)
        if account.provider != LOCAL and not actor.rights:
            groups = ", ".join(account.groups[:_GROUPS_SHOWN_MAX]) or "none were found"
            raise Forbidden(
                f"{actor.subject} has no access to this cluster; ask an admin to grant a role to "
                f"the user or to one of their groups ({groups})",
                refused_user=actor.subject,
            )
        return account
