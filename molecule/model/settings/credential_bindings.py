"""Decide whether a credential may be sent to a destination. This module is pure."""

import posixpath
import re
import shlex
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final, Literal, NamedTuple, Self
from urllib.parse import quote

import orjson

from molecule.model.errors import InvalidInput
from molecule.model.naming.credential_references import is_name
from molecule.model.settings.outbound_list import Destination, OutboundList, parse_address

RECORD_KIND: Final = "credential_bindings"
ERROR_CODE: Final = "binding_refused"

_CONNECTOR: Final = re.compile(r"connector:[a-z][\w.-]*(:[\w.-]+)?", re.ASCII)
_EXACT: Final = re.compile(r"[\w.%~-]+:[0-9]{1,5}", re.ASCII)
_HOST_AND_PORT: Final = re.compile(r"(?:\[([^\]]+)\]|([^:\[\]]+))(?::([0-9-]+))?")

Entries = dict[str, tuple[str, ...]]
"""The allowed destinations by secret reference."""


class CredentialUse(NamedTuple):
    """A secret reference, a destination that receives it, and the setting that names both."""

    setting: str
    credential: str
    destination: Destination


class Binding(NamedTuple):
    """The destinations of one credential, and where that list comes from."""

    destinations: tuple[str, ...]
    source: Literal["operator", "site", "hub"]


@dataclass(frozen=True, slots=True)
class StoredBindings:
    """The replicated bindings of an environment. Invariant: the field names are stored."""

    bound: Entries = field(default_factory=dict)
    """Set by this cluster's operators. These take precedence."""
    in_use: Entries | None = None
    """The established destinations of a site's own secrets, or None if no hub deploys here."""
    from_hub: Entries = field(default_factory=dict)

    @classmethod
    def of_json(cls, values: Mapping[str, Mapping[str, list[str]] | None]) -> Self:
        """Return the bindings in a decoded record."""

        def entries(name: str) -> Entries:
            return {key: tuple(texts) for key, texts in (values.get(name) or {}).items()}

        in_use = None if values.get("in_use") is None else entries("in_use")
        return cls(entries("bound"), in_use, entries("from_hub"))


@dataclass(frozen=True, slots=True)
class BindingPolicy:
    """The bindings of an environment, and the names of the credentials that no hub has set."""

    stored: StoredBindings
    local_names: Collection[str] = ()

    @classmethod
    def decode(cls, encoded: bytes) -> Self | None:
        """Return the policy that a worker has received, or None if `encoded` is empty."""
        if not encoded:
            return None
        values = orjson.loads(encoded)
        return cls(StoredBindings.of_json(values["stored"]), frozenset(values["local_names"]))

    def is_local(self, reference: str) -> bool:
        """Return whether the secret belongs to this cluster and not to its hub."""
        return reference in self.local_names or not is_name(reference)

    def binding(self, reference: str) -> Binding | None:
        """Return where a secret may be sent, or None if it is unrestricted."""
        stored, reference = self.stored, normalize_reference(reference)
        if reference in stored.bound:
            return Binding(stored.bound[reference], "operator")
        if not self.is_local(reference):
            from_hub = stored.from_hub.get(reference)
            return None if from_hub is None else Binding(from_hub, "hub")
        return None if stored.in_use is None else Binding(stored.in_use.get(reference, ()), "site")

    def refusal(self, environment: str, reference: str, destination: Destination) -> str:
        """Return why a secret may not be sent there and how to allow it, or "" if it may.

        The message omits the allowed destinations, because a site sends it to its hub.
        """
        binding = self.binding(reference)
        if binding is None or any(matches(each, destination) for each in binding.destinations):
            return ""
        entry = entry_of(destination)
        place = "" if self.stored.in_use is None else " at the site"
        arguments = shlex.join([reference, "--environment", environment, "--to", entry])
        return (
            f"the credential {reference} is not approved for {entry}; to approve it, run `molecule "
            f"credential approve {arguments}`{' at the hub' if binding.source == 'hub' else place}"
        )


def normalize_reference(reference: str) -> str:
    """Return one spelling for all ways to write the path of a `file:` secret."""
    if not reference.startswith("file:/"):
        return reference
    return "file:" + posixpath.normpath("/" + reference.removeprefix("file:").lstrip("/"))


def entry_of(destination: Destination) -> str:
    """Return the entry that allows only this destination, even if its name contains `*`."""
    if destination.kind != "host":
        return destination.label
    host = destination.name.lower().removesuffix(".")
    is_ipv6 = ":" in host and parse_address(host) is not None
    return f"{f'[{host}]' if is_ipv6 else quote(host, safe='').lower()}:{destination.port}"


def entries_of(uses: Iterable[CredentialUse]) -> Entries:
    """Return the entries that allow exactly these uses."""
    entries: dict[str, set[str]] = {}
    for _, reference, destination in uses:
        entries.setdefault(normalize_reference(reference), set()).add(entry_of(destination))
    return {reference: tuple(sorted(entries[reference])) for reference in sorted(entries)}


def parse_entry(text: str) -> str:
    """Return an operator's entry in its stored form. Raises `InvalidInput`."""
    entry = text.lower()
    if _CONNECTOR.fullmatch(entry) or _EXACT.fullmatch(entry) or _as_list(entry):
        return entry
    raise InvalidInput(
        "a destination must be HOST, HOST:PORT or connector:TYPE, without a scheme or path; HOST "
        "is a name, `*.DOMAIN`, an IP address or a CIDR range, with IPv6 in brackets",
        field="destinations",
    )


def is_exact(entry: str) -> bool:
    """Return whether an entry names one host and one port."""
    return _EXACT.fullmatch(entry) is not None


def matches(entry: str, destination: Destination) -> bool:
    """Return whether an entry allows a destination."""
    if entry == entry_of(destination):
        return True
    allowed = _as_list(entry)
    return allowed is not None and allowed.refusal(destination) is None


def _as_list(entry: str) -> OutboundList | None:
    match = _HOST_AND_PORT.fullmatch(entry)
    if match is None:
        return None
    try:
        ports = [match[3]] if match[3] else []
        return OutboundList.parse({"hosts": [match[1] or match[2]], "ports": ports})
    except InvalidInput:
        return None
