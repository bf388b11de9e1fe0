"""Check passwords and look up groups in an LDAP directory, and monitor its servers."""

import asyncio
import contextlib
import os
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

import structlog

from molecule.model.errors import Forbidden, IdentityProviderUnavailable, InvalidConfig, Overloaded
from molecule.model.settings.ldap_settings import LdapSettings
from molecule.node.access.identity.records import LDAP, Account
from molecule.node.access.ldap.connection import (
    Connection,
    PasswordExpired,
    ServerError,
    build_filter,
    connect,
)
from molecule.node.access.ldap.logon_names import find_qualified
from molecule.node.clocks import aligned_timers

_log = structlog.get_logger(__name__)

_PROBE_EVERY_S: Final = 30.0
_PROBE_USER: Final = "molecule-health-check"
_THREADS: Final = 8
_PENDING_MAX: Final = 32


class LdapDirectory:
    """Uses the first server that works. `on_probe` receives a server's URL and whether it does."""

    def __init__(self, settings: LdapSettings, on_probe: Callable[[str, bool], None]) -> None:
        self._settings, self._schema, self._on_probe = settings, settings.search_schema, on_probe
        _check_filter("user_filter", self._schema.user_filter, user="x")
        _check_filter("group_filter", self._schema.group_filter, user="x", dn="x")
        # A pool of its own keeps a hanging server away from the threads that do disk I/O.
        self._threads = ThreadPoolExecutor(_THREADS, thread_name_prefix="ldap")
        self._pending = 0
        self._failures: dict[str, str] = {}
        """The cause for each server whose last use failed."""

    async def verify(self, name: str, password: str) -> Account | None:
        """Return the account if the password is right. Raises `IdentityProviderUnavailable`."""
        if self._pending >= _PENDING_MAX:
            raise Overloaded("too many sign-ins are waiting for the directory; retry in a moment")
        loop, causes = asyncio.get_running_loop(), []
        self._pending += 1
        try:
            for url in sorted(self._settings.urls, key=lambda url: url in self._failures):
                try:
                    return await loop.run_in_executor(
                        self._threads, self._verify_at, url, name, password
                    )
                except ServerError as error:
                    self._record_failure(url, error)
                    causes.append(f"{url}: {error}")
        finally:
            self._pending -= 1
        raise IdentityProviderUnavailable(
            f"the LDAP directory cannot be used ({'; '.join(causes)}); try again later, or ask an "
            "administrator to check the directory and the `ldap` settings"
        )

    async def run(self) -> None:
        """Probe the servers until cancelled, so that an outage is known before a sign-in fails."""
        while True:
            await self.probe()
            await aligned_timers.sleep(_PROBE_EVERY_S)

    async def probe(self) -> None:
        """Check that each server accepts the search account and the searches."""
        for url in self._settings.urls:
            try:
                await asyncio.get_running_loop().run_in_executor(self._threads, self._probe_at, url)
                self._failures.pop(url, None)
            # boundary: a response that the library cannot parse must not stop the node
            except Exception as error:  # noqa: BLE001
                self._record_failure(url, error)
            self._on_probe(url, url not in self._failures)

    def _record_failure(self, url: str, error: Exception) -> None:
        if self._failures.get(url) != str(error):
            _log.warning("ldap_unavailable", server=url, reason=str(error))
        self._failures[url] = str(error)

    def _probe_at(self, url: str) -> None:
        base = self._settings.user_base
        with self._connect(url) as connection:
            where = build_filter(self._schema.user_filter, user=_PROBE_USER)
            connection.search(base, where, self._schema.user_attribute)
            self._find_groups(connection, _PROBE_USER, base)

    def _verify_at(self, url: str, typed_name: str, password: str) -> Account | None:
        attribute = self._schema.user_attribute
        where = build_filter(self._schema.user_filter, user=typed_name)
        with self._connect(url) as connection:
            entries = connection.search(self._settings.user_base, where, attribute)
            if not entries and self._settings.kind == "active_directory":
                entries = find_qualified(connection, self._settings, typed_name)
            if len(entries) > 1:
                _log.warning("ldap_user_ambiguous", entries=[entry.dn for entry in entries[:5]])
            if len(entries) != 1:
                return None
            dn, names = entries[0]
            # Users often may not read groups, so this precedes the bind as the user.
            groups = self._find_groups(connection, names[0], dn) if names else ()
            try:
                if not connection.bind(dn, password):
                    return None
            except PasswordExpired:
                raise Forbidden(
                    "the password has expired or must be changed; change it in the directory, "
                    "and sign in again"
                ) from None
        # Many spellings match one entry. Under a second name, it would have no second factor.
        if len(names) != 1 or not names[0].isprintable():
            raise Forbidden(
                f"{dn} needs exactly one readable value of {attribute}; ask an administrator to "
                "check the entry and `ldap.user_attribute`"
            )
        return Account(names[0].lower(), LDAP, groups)

    def _find_groups(self, connection: Connection, name: str, dn: str) -> tuple[str, ...]:
        if self._settings.group_base is None:
            return ()
        where = build_filter(self._schema.group_filter, user=name, dn=dn)
        entries = connection.search(self._settings.group_base, where, self._schema.group_attribute)
        return tuple(sorted({value for entry in entries for value in entry.values}))

    @contextlib.contextmanager
    def _connect(self, url: str) -> Iterator[Connection]:
        dn, reference = self._settings.bind_dn, self._settings.bind_password
        with connect(url, self._settings) as connection:
            if dn and reference and not connection.bind(dn, _read_password(reference)):
                raise ServerError("the server refuses `ldap.bind_dn` with `ldap.bind_password`")
            yield connection


def _read_password(reference: str) -> str:
    """Read the password for each connection, so that replacing it needs no restart."""
    kind, _, name = reference.partition(":")
    with contextlib.suppress(OSError, UnicodeDecodeError):
        text = os.environ.get(name, "") if kind == "env" else Path(name).read_text("utf-8")
        if password := text.rstrip("\r\n"):
            return password
    raise ServerError("`ldap.bind_password` is empty or cannot be read")


def _check_filter(setting: str, template: str, **values: str) -> None:
    try:
        build_filter(template, **values)
    except ValueError as error:
        raise InvalidConfig(f"`ldap.{setting}` is not a valid LDAP filter: {error}") from None
