"""Construct the components that authenticate callers and manage their credentials."""

from collections.abc import Callable, Coroutine, Sequence
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any

from molecule.access import grants
from molecule.access.built_in_roles import BUILT_IN_ROLES
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import InvalidConfig
from molecule.model.settings.ldap_settings import LdapSettings
from molecule.model.settings.oidc_settings import OidcSettings
from molecule.model.settings.optional_extras import install_hint
from molecule.model.settings.security_settings import SecuritySettings
from molecule.node.access.authentication import Authenticator
from molecule.node.access.external_credentials import CertificateCallers
from molecule.node.access.identity.password_check import PasswordCheck
from molecule.node.access.identity.password_sign_in import PasswordSignIn
from molecule.node.access.identity.passwords import PasswordHasher
from molecule.node.access.identity.second_factor_admin import SecondFactorApi
from molecule.node.access.identity.second_factors import SecondFactors
from molecule.node.access.identity.session_rules import SessionRules
from molecule.node.access.identity.session_store import SessionStore
from molecule.node.access.identity.sessions import SessionApi
from molecule.node.access.identity.token_resolver import IdentityDirectory
from molecule.node.access.identity.tokens import TokenApi
from molecule.node.access.identity.users import UserApi
from molecule.node.access.oidc.single_sign_on import SingleSignOn
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.rights_directory import RightsDirectory
from molecule.node.access.roles.subject_rights import Subjects
from molecule.node.access.scim.actions import ScimActions
from molecule.node.access.scim.queries import ScimQueries
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.replication.freshness import ReplicaFreshness
from molecule.node.replication.read_barrier import ReadBarrier
from molecule.vault.vault import Vault

if TYPE_CHECKING:
    from molecule.node.access.ldap.directory import LdapDirectory


@dataclass(frozen=True, slots=True)
class IdentityComponents:
    """The authenticator, and the objects that handle the operations on identities."""

    authenticator: Authenticator
    directory: IdentityDirectory
    sessions: SessionStore
    handlers: tuple[object, ...]
    background: tuple[Callable[[], Coroutine[Any, Any, None]], ...]


def build_identity(
    *,
    admin_token_file: Path,
    state: Callable[[], ClusterState],
    records: RecordStore,
    rights: RightsDirectory,
    barrier: ReadBarrier,
    freshness: ReplicaFreshness,
    age_s: Callable[[], float | None],
    security: SecuritySettings,
    vault: Vault,
    ldap: LdapSettings | None,
    on_ldap_probe: Callable[[str, bool], None],
    oidc: OidcSettings | None = None,
    on_token_used: Callable[[str], None] = lambda _name: None,
    now_ms: Callable[[], int] = wall_ms,
) -> IdentityComponents:
    """Construct this node's identity components."""

    async def catch_up() -> None:
        # A node that is cut off or far behind refuses at once, so that clients try another node.
        await freshness.require_current(barrier.within_s)
        await barrier.catch_up()

    session_rules = SessionRules(records, now_ms, security)
    ldap_directory = _build_ldap(ldap, on_ldap_probe) if ldap else None
    directory = IdentityDirectory(
        state=state,
        records=records,
        rights=rights,
        barrier=ReadBarrier(catch_up, barrier.within_s),
        age_s=age_s,
        now_ms=now_ms,
        has_single_sign_on=oidc is not None,
        has_ldap=ldap is not None,
        session_rules=session_rules,
        on_token_used=on_token_used,
    )
    sessions = SessionStore(records, now_ms, session_rules)
    hasher = PasswordHasher(security)
    check = PasswordCheck(
        records,
        hasher,
        now_ms,
        allows_local=security.local_sign_in,
        verify_in_ldap=ldap_directory.verify if ldap_directory else None,
        ignores_domain=ldap is not None and ldap.kind == "active_directory",
    )
    factors = SecondFactors(records, vault, state, now_ms)
    users = UserApi(
        records=records,
        rights=rights,
        sessions=sessions,
        hasher=hasher,
        check=check,
        subjects=Subjects(records, rights, directory),
        now_ms=now_ms,
    )
    single_sign_on = _build_single_sign_on(oidc, directory, sessions, records)

    def configured_rights(groups: Sequence[str]) -> tuple[grants.Right, ...]:
        if ldap is not None and ldap.admin_group in groups:
            return grants.resolve([grants.Grant("", "admin")], BUILT_IN_ROLES)
        return single_sign_on.configured_rights(groups)

    directory.configured_rights = configured_rights
    authenticator = Authenticator.from_file(admin_token_file, directory)
    certificates = CertificateCallers(directory, rights)
    authenticator.validators += [certificates.authenticate, single_sign_on.authenticate]
    return IdentityComponents(
        authenticator=authenticator,
        directory=directory,
        sessions=sessions,
        background=(ldap_directory.run,) if ldap_directory else (),
        handlers=(
            TokenApi(records, rights, now_ms),
            ScimActions(records, state, now_ms),
            ScimQueries(records),
            users,
            SessionApi(records, sessions),
            PasswordSignIn(check, factors, sessions, directory, security),
            SecondFactorApi(records, sessions, directory, factors, security),
            single_sign_on,
        ),
    )


def _build_ldap(settings: LdapSettings, on_probe: Callable[[str, bool], None]) -> "LdapDirectory":
    if find_spec("sansldap") is None:
        raise InvalidConfig(f"`ldap` is set, but its library is missing: {install_hint('ldap')}")
    from molecule.node.access.ldap.directory import LdapDirectory

    return LdapDirectory(settings, on_probe)


def _build_single_sign_on(
    settings: OidcSettings | None,
    directory: IdentityDirectory,
    sessions: SessionStore,
    records: RecordStore,
) -> SingleSignOn:
    client = None
    if settings is not None:
        # A node without single sign-on does not load the HTTP client and the JWT library.
        from molecule.node.access.oidc.client import OidcClient

        client = OidcClient(settings)
    return SingleSignOn(client, directory=directory, sessions=sessions, records=records)
