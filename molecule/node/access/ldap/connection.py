"""Talk to one LDAP server over a blocking socket, within one deadline.

Invariant: referrals are never followed, so passwords reach only the configured servers.
"""

import contextlib
import re
import socket
import time
from collections.abc import Iterator
from typing import Final, NamedTuple
from urllib.parse import urlsplit

import sansldap
from sansldap import LDAPResultCode

from molecule.model.settings.ldap_settings import LdapSettings
from molecule.support import tls_client

_START_TLS: Final = "1.3.6.1.4.1.1466.20037"
_RECEIVED_BYTES_MAX: Final = 4 << 20
_REFUSED_BINDS: Final = (
    LDAPResultCode.INVALID_CREDENTIALS,
    # Some servers use these for an account that has no password, or is locked or disabled.
    LDAPResultCode.INAPPROPRIATE_AUTHENTICATION,
    LDAPResultCode.CONSTRAINT_VIOLATION,
    LDAPResultCode.UNWILLING_TO_PERFORM,
)
_PASSWORD_EXPIRED: Final = re.compile(r"\bdata (?:532|773)\b")
"""Active Directory reports these causes only if the password is right."""
_Final = sansldap.BindResponse | sansldap.ExtendedResponse | sansldap.SearchResultDone


class ServerError(Exception):
    """The server cannot be reached or used."""


class PasswordExpired(ServerError):
    """The password is right, but must be changed before it can be used."""


class Entry(NamedTuple):
    """A search result, with the values of the requested attribute."""

    dn: str
    values: list[str]


def build_filter(template: str, **values: str) -> sansldap.LDAPFilter:
    """Fill in a filter's placeholders, escaping every byte. Raises `ValueError`."""

    def escape(match: re.Match[str]) -> str:
        if match[1] not in values:
            raise ValueError(f"{match[0]} is not a placeholder of this filter")
        return "".join(f"\\{byte:02x}" for byte in values[match[1]].encode())

    return sansldap.LDAPFilter.from_string(re.sub(r"\{(\w+)\}", escape, template))


class Connection:
    """An LDAP session with one request at a time."""

    def __init__(self, stream: socket.socket, deadline_s: float) -> None:
        self._socket, self._deadline_s = stream, deadline_s
        self._protocol = sansldap.LDAPClient()
        self._received_bytes = 0

    def request_tls(self) -> None:
        """Have the server expect a TLS handshake."""
        self._protocol.extended_request(_START_TLS)
        _require_success("StartTLS", self._exchange()[0])

    def bind(self, dn: str, password: str) -> bool:
        """Authenticate as an entry, and return whether the server accepts the password."""
        if not dn or not password:
            return False  # Servers report success for these, as an anonymous bind.
        self._protocol.bind_simple(dn, password)
        result, _ = self._exchange()
        if result.result_code in _REFUSED_BINDS:
            if _PASSWORD_EXPIRED.search(result.diagnostics_message):
                raise PasswordExpired(f"the password of {dn} has expired or must be changed")
            return False
        _require_success("the bind", result)
        return True

    def search(self, base: str, where: sansldap.LDAPFilter, attribute: str) -> list[Entry]:
        """Return all matching entries below `base`. A truncated result is an error."""
        self._protocol.search_request(
            base, scope=sansldap.SearchScope.SUBTREE, filter=where, attributes=[attribute]
        )
        result, entries = self._exchange()
        _require_success(f"the search below {base}", result)
        return entries

    def _exchange(self) -> tuple[sansldap.LDAPResult, list[Entry]]:
        self._socket.sendall(self._protocol.data_to_send())
        entries = []
        while True:
            for message in self._protocol.receive(self._receive()):
                if isinstance(message, sansldap.SearchResultEntry):
                    values = [
                        value.decode()
                        for attribute in message.attributes
                        if ";" not in attribute.name  # Such as the translation `cn;lang-de`.
                        for value in attribute.values
                    ]
                    entries.append(Entry(message.object_name, values))
                elif isinstance(message, _Final):
                    return message.result, entries

    def _receive(self) -> bytes:
        left_s = self._deadline_s - time.monotonic()
        if left_s <= 0:
            raise TimeoutError
        self._socket.settimeout(left_s)
        data = self._socket.recv(65_536)
        self._received_bytes += len(data)
        if not data:
            raise ServerError("the server closed the connection")
        if self._received_bytes > _RECEIVED_BYTES_MAX:
            raise ServerError("the response is too large; narrow the filters")
        return data


@contextlib.contextmanager
def connect(url: str, settings: LdapSettings) -> Iterator[Connection]:
    """Open a connection. Every failure to use it is raised as `ServerError`."""
    parts, timeout_s = urlsplit(url), settings.timeout_ms / 1000
    is_ldaps, deadline_s = parts.scheme == "ldaps", time.monotonic() + timeout_s
    address = (parts.hostname, parts.port or (636 if is_ldaps else 389))
    try:
        tls = tls_client.create_context(settings.ca) if is_ldaps or settings.start_tls else None
    except OSError as error:
        raise ServerError(f"`ldap.ca` cannot be read: {error.strerror}") from error
    try:
        with contextlib.ExitStack() as stack:
            stream = stack.enter_context(socket.create_connection(address, timeout_s))
            if tls is not None:
                if not is_ldaps:
                    # A session of its own, so that no unencrypted byte is trusted afterwards.
                    Connection(stream, deadline_s).request_tls()
                stream = stack.enter_context(tls.wrap_socket(stream, server_hostname=address[0]))
            yield Connection(stream, deadline_s)
    except TimeoutError as error:
        raise ServerError(f"no response within {settings.timeout_ms} ms") from error
    except OSError as error:
        if reason := getattr(error, "verify_message", ""):
            raise ServerError(f"untrusted certificate: {reason}; check `ldap.ca`") from error
        raise ServerError(error.strerror or str(error)) from error
    except (sansldap.LDAPError, ValueError) as error:
        raise ServerError(f"invalid response: {error}") from error


def _require_success(action: str, result: sansldap.LDAPResult) -> None:
    if result.result_code != LDAPResultCode.SUCCESS:
        cause = result.result_code.name.lower().replace("_", " ")
        raise ServerError(f"{action} failed: {cause} {result.diagnostics_message[:200]}".strip())
