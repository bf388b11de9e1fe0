"""Keep the credentials that a hub holds for its sites, and encrypt them for delivery.

A credential for all sites is an ordinary credential of the hub, so that sites attached later can
get it. A credential for one site is stored only encrypted for that site's key, once
the site has enrolled (see `waiting_credentials.py`).
"""

import asyncio
import base64
import hashlib
from collections import defaultdict
from dataclasses import dataclass
from typing import Final

from molecule.access.policy import Actor
from molecule.cluster.snapshot import credential_rows
from molecule.cluster.state.records.credential import CredentialName
from molecule.hybrid.deployment import waiting_credentials
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link import site_encryption
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.records import SITES
from molecule.model.errors import Conflict, CredentialUnavailable, NotFound, Unavailable
from molecule.model.hybrid.deployment import CredentialRequest, CredentialStamp
from molecule.model.operations.connections import CredentialArguments
from molecule.model.operations.declaration.base import NoArguments
from molecule.model.operations.hybrid.sites import DELETE_SITE_CREDENTIAL, SET_SITE_CREDENTIAL
from molecule.node.access.records.record_store import RecordKind, RecordStore
from molecule.node.actions.resources import credentials
from molecule.node.moves import site_holds
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.wire.v1 import commands_pb2 as c


@dataclass(frozen=True, slots=True)
class _SiteCredential:
    """A credential for one site. The record is named `ENVIRONMENT/CREDENTIAL/SITE`."""

    encrypted: str
    public_key: str
    stamp: str
    actor: str


_SITE_CREDENTIALS: Final = RecordKind("site_credential", _SiteCredential)

_Stamps = dict[str, dict[str, CredentialStamp]]
"""An environment's credentials by site and name. Those for all sites are under the empty name."""


def _encrypt(context: HybridContext, site: str, name: CredentialName, value: str) -> str:
    """Return the value encrypted for a site."""
    record = context.records.all(SITES).get(site)
    if record is None:
        raise NotFound(f"there is no site {site}; see `molecule site list`")
    try:
        return _for_key(record.encryption_key, name, value, "").encrypted
    except ValueError:
        raise Conflict(
            f"the hub has no key of site {site} yet: run `molecule site connect` at the site first"
        ) from None


async def decrypt(context: HybridContext, request: CredentialRequest) -> str:
    """Return, on a site, the value that the hub has sent. Raises `CredentialUnavailable`."""
    purpose = _purpose(CredentialName(request.environment, request.name))
    try:
        encrypted = base64.b64decode(request.encrypted)
        return (await site_encryption.decrypt_at_site(context, encrypted, purpose)).decode()
    except ValueError:
        raise CredentialUnavailable("the hub sent a malformed value") from None


def _purpose(name: CredentialName) -> str:
    return f"credential/{name.environment}/{name.name}"


class SiteCredentialActions:
    """Sets and deletes the credentials for one site, named `ENVIRONMENT/CREDENTIAL/SITE`."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context

    @handles_action(SET_SITE_CREDENTIAL)
    async def _set(self, call: ActionCall[CredentialArguments]) -> View:
        context, (name, site) = self._context, _parse(call.name)
        value = credentials.read_value(call.arguments, context.config.limits)
        if site not in context.records.all(SITES):
            raise NotFound(f"there is no site {site}; see `molecule site list`")
        credentials.check_precondition(name, call.arguments, exists=_exists(context, call.name))
        changes = await changes_to_set(context, name, site, value, call.actor)
        await commit(context, *changes, by=call.actor)
        return {"environment": name.environment, "credential": name.name, "site": site}

    @handles_action(DELETE_SITE_CREDENTIAL)
    async def _delete(self, call: ActionCall[NoArguments]) -> View:
        name, site = _parse(call.name)
        if not _exists(self._context, call.name):
            raise NotFound(
                f"the hub has no credential {name.name} in {name.environment} for site {site} "
                f"alone; see `molecule site rollout {name.environment}`"
            )
        await commit(self._context, *changes_to_delete(name, site), by=call.actor)
        return {"environment": name.environment, "credential": name.name, "site": site}


def _exists(context: HybridContext, path: str) -> bool:
    is_stored = bool(context.records.version(_SITE_CREDENTIALS, path))
    return is_stored or waiting_credentials.exists(context.records, path)


async def changes_to_set(
    context: HybridContext, name: CredentialName, site: str, value: str, actor: Actor
) -> list[c.AccessChange]:
    """Return the changes that set a credential for one site, which need not have enrolled."""
    records, path = context.records, f"{name.environment}/{name.name}/{site}"
    record = records.get(SITES, site)
    if record and record.encryption_key:
        stored = _for_key(record.encryption_key, name, value, actor.subject)
        version = records.version(_SITE_CREDENTIALS, path)
        return [_SITE_CREDENTIALS.put(path, stored, expected=version)]
    # This fails either this commit or a concurrent enrolment, which would miss the value.
    unchanged = [SITES.put(site, record, expected=records.version(SITES, site))] if record else []
    waiting = waiting_credentials.WaitingCredential(value, actor.subject)
    return [*unchanged, await waiting_credentials.put(context, path, waiting)]


def changes_to_delete(name: CredentialName, site: str) -> list[c.AccessChange]:
    """Return the changes that delete a credential for one site."""
    path = f"{name.environment}/{name.name}/{site}"
    return [_SITE_CREDENTIALS.delete(path), waiting_credentials.delete(path)]


async def on_enrolment(context: HybridContext, site: str, public_key: str) -> list[c.AccessChange]:
    """Return the changes that leave a site's waiting credentials encrypted only for its key."""
    changes = []
    for path in waiting_credentials.paths(context.records):
        name, owner = _parse(path)
        if owner == site and public_key:
            waiting = await waiting_credentials.get(context, path)
            stored = _for_key(public_key, name, waiting.value, waiting.actor)
            changes += [_SITE_CREDENTIALS.put(path, stored), waiting_credentials.delete(path)]
    return changes


def _for_key(public_key: str, name: CredentialName, value: str, actor: str) -> _SiteCredential:
    encrypted = base64.b64encode(
        site_encryption.encrypt(public_key, value.encode(), _purpose(name))
    )
    stamp = hashlib.sha256(encrypted).hexdigest()[:32]
    return _SiteCredential(encrypted.decode(), public_key, stamp, actor)


def own_credentials(records: RecordStore, environment: str) -> set[tuple[str, str]]:
    """Return the site and the name of each credential of an environment that is for one site."""
    paths = (*records.all(_SITE_CREDENTIALS), *waiting_credentials.paths(records))
    parts = (path.split("/") for path in paths)
    return {(site, name) for owner, name, site in parts if owner == environment}


def deletions(records: RecordStore, site: str) -> list[c.AccessChange]:
    """Return the changes that delete all credentials for this site alone."""
    stored, waiting = records.all(_SITE_CREDENTIALS), waiting_credentials.paths(records)
    return [
        *(_SITE_CREDENTIALS.delete(path) for path in stored if path.endswith(f"/{site}")),
        *(waiting_credentials.delete(path) for path in waiting if path.endswith(f"/{site}")),
    ]


def _parse(path: str) -> tuple[CredentialName, str]:
    name, _, site = path.rpartition("/")
    return credentials.parse_name(name), site


class CredentialIndex:
    """The credentials that each site should have, on the hub's leader."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context
        self._by_environment: dict[str, _Stamps] = {}
        self._shared_version = -1
        self._site_records: object = None

    def refresh(self) -> set[str]:
        """Follow the replicated state, and return the environments whose credentials changed."""
        state, own = self._context.state(), self._context.records.all(_SITE_CREDENTIALS)
        if state.credentials_version == self._shared_version and own is self._site_records:
            return set()
        self._shared_version, self._site_records = state.credentials_version, own
        old, new = self._by_environment, defaultdict[str, _Stamps](lambda: defaultdict(dict))
        for (environment, name), shared in state.credentials.items():
            stamp = site_holds.shared_stamp(shared)
            new[environment][""][name] = CredentialStamp(stamp=stamp, actor=shared.actor)
        for path, each in own.items():
            environment, name, site = path.split("/")
            new[environment][site][name] = CredentialStamp(stamp=each.stamp, actor=each.actor)
        self._by_environment = new
        return {name for name in old.keys() | new.keys() if old.get(name) != new.get(name)}

    def stamps(self, environment: str, site: str) -> dict[str, CredentialStamp]:
        """Return a site's credentials by name. Its own take precedence over the shared ones."""
        by_site = self._by_environment.get(environment, {})
        return by_site.get("", {}) | by_site.get(site, {})

    def is_own(self, environment: str, site: str, name: str) -> bool:
        """Return whether the hub has a value for this site alone."""
        return name in self._by_environment.get(environment, {}).get(site, {})

    async def request(self, environment: str, site: str, name: str) -> CredentialRequest:
        """Return the request that delivers a credential to a site."""
        context, key = self._context, CredentialName(environment, name)
        stamp = self.stamps(environment, site).get(name)
        own = context.records.all(_SITE_CREDENTIALS).get(f"{environment}/{name}/{site}")
        shared, record = context.state().credentials.get(key), context.records.all(SITES).get(site)
        if stamp and own and record:
            if own.public_key != record.encryption_key:
                raise CredentialUnavailable(
                    f"the site has a new key: run `molecule credential set {name} --environment "
                    f"{environment} --site {site}` again"
                )
            encrypted = own.encrypted
        elif stamp and shared:
            value = await asyncio.to_thread(
                context.vault.unseal,
                credential_rows.encrypted_value(shared),
                environment=environment,
                name=name,
                version=shared.version,
            )
            encrypted = _encrypt(context, site, key, value)
        else:
            raise Unavailable(f"the credential {name} has just been deleted")
        return CredentialRequest(
            environment=environment, name=name, encrypted=encrypted, **stamp.model_dump()
        )
