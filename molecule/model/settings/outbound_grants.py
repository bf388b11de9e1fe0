"""Decide whether an administrator has granted a host, store, file or secret to an environment.

This module is pure: callers resolve host names and symbolic links.
"""

import posixpath
import re
import shlex
from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from fnmatch import fnmatchcase
from itertools import combinations
from pathlib import PurePosixPath
from typing import Final, Literal, Self

import orjson

from molecule.model.settings import credential_bindings
from molecule.model.settings.credential_bindings import entry_of, normalize_reference
from molecule.model.settings.outbound_list import ANY_URL, Destination, OutboundList

RECORD_KIND: Final = "outbound_grant"
"""Each grant is one replicated record, so that concurrent deployments never conflict."""

_LEAVES_FOLDER: Final = re.compile(r"\.\.|[%\\]")

type Kind = Literal["host", "store", "file", "secret", "connector", "site", "recorded"]


@dataclass(frozen=True, slots=True, order=True)
class Grant:
    """A place that an environment may reach. Invariant: the field names are stored."""

    kind: Kind
    name: str
    """For a host, an entry as in a credential's binding. For a secret, a pattern."""
    credential: str = ""
    """If set, the grant only lets this credential go to the place."""
    site: str = ""
    """If set, the grant holds only for the settings of this site."""

    @classmethod
    def of(cls, destination: Destination, credential: str = "", site: str = "") -> Self:
        """Return the grant of exactly this destination."""
        name = destination.name
        if destination.kind == "host":
            name = entry_of(destination)
        elif destination.kind == "secret":
            name = re.sub(r"[*?[]", r"[\g<0>]", name)
        elif destination.kind == "file" and ".." not in name:  # After a link, `..` leads elsewhere.
            name = posixpath.normpath(name)
        return cls(destination.kind, name, normalize_reference(credential), site)

    @property
    def label(self) -> str:
        """The grant in words, such as `host db:5432 with the credential erp`."""
        credential = f" with the credential {self.credential}" if self.credential else ""
        site = f" at the site {self.site}" if self.site else ""
        if (self.kind, self.name) == (ANY_URL.kind, ANY_URL.name):
            return f"public internet (by a download's `url`){site}"
        return f"{'path' if self.kind == 'file' else self.kind} {self.name}{credential}{site}"


RECORDED: Final = Grant("recorded", "")
"""Marks an environment whose grants are stored. Until then, it has what its versions use."""


class Grants:
    """The grants of one environment."""

    def __init__(self, grants: Iterable[Grant] = ()) -> None:
        self.all = frozenset(grants) - {RECORDED}
        self._credentials = {grant.credential for grant in self.all}
        self._patterns = [
            grant
            for grant in self.all
            if grant.kind == "secret"
            or (grant.kind == "host" and not credential_bindings.is_exact(grant.name))
        ]

    @classmethod
    def decode(cls, encoded: bytes) -> Self | None:
        """Return the grants that a worker has received, or None if `encoded` is empty."""
        return cls(Grant(**each) for each in orjson.loads(encoded)) if encoded else None

    def encode(self) -> bytes:
        """Return the grants that apply on this cluster, for a worker."""
        return orjson.dumps(sorted(grant for grant in self.all if not grant.site))

    def covers(self, destination: Destination, credential: str = "", site: str = "") -> bool:
        """Return whether the destination is granted as it is written."""
        exact = Grant.of(destination, credential)
        names = [exact.name]
        if exact.kind == "file" and ".." not in (path := PurePosixPath(exact.name)).parts:
            names += map(str, path.parents)
        elif exact.kind == "store" and not _LEAVES_FOLDER.search(exact.name):
            names += (exact.name[: slash.end()] for slash in re.finditer("/", exact.name))
        sites = ("", site)
        if any(Grant(exact.kind, n, exact.credential, s) in self.all for n in names for s in sites):
            return True
        return any(
            fnmatchcase(destination.name, grant.name)
            if grant.kind == "secret"
            else credential_bindings.matches(grant.name, destination)
            for grant in self._patterns
            if (grant.kind, grant.credential) == (exact.kind, exact.credential)
            if grant.site in sites
        )

    def may_send(self, credential: str, destination: Destination, site: str = "") -> bool:
        """Return whether a credential may go there. Its first deployment decides where it may."""
        is_bound = normalize_reference(credential) in self._credentials
        return not is_bound or self.covers(destination, credential, site)

    def paths(self) -> list[str]:
        """Return the granted folders and files."""
        return [grant.name for grant in self.all if grant.kind == "file"]

    def destinations_of(self, credential: str) -> list[str]:
        """Return where a credential may go, as the entries of a binding."""
        return sorted(
            {
                grant.name if grant.kind == "host" else f"{grant.kind}:{grant.name}"
                for grant in self.all
                if grant.credential == credential
            }
        )


def of_entries(entries: OutboundList) -> list[Grant]:
    """Return the grants that an administrator's entries stand for."""
    hosts = [f"[{host}]" if ":" in host else host for host in entries.hosts]
    ports = [f":{port}" for port in entries.ports] or [""]
    return [
        *(Grant("host", host + port) for host in hosts for port in ports),
        *(Grant("file", path) for path in entries.file_roots),
        *(Grant("secret", pattern) for pattern in entries.secrets),
        *(Grant("connector", name) for name in entries.connectors),
    ]


def refusal(environment: str, destination: Destination, credential: str = "") -> str:
    """Return the message for a destination that is not granted, with the command to grant it."""
    name = destination.name
    if credential:
        command = ["credential", "approve", credential, "--environment", environment]
        command += ["--to", entry_of(destination)]
    else:
        option = "--file-root" if destination.kind == "file" else f"--{destination.kind}"
        command = ["environment", "outbound", "allow", environment, option, name]
        command += ["--port", str(destination.port)] if destination.port else []
    problem = f"{environment} has no grant for the {Grant.of(destination, credential).label}"
    if destination.kind == "store":
        return f"{problem}; deploy the connection, and have an administrator approve it"
    if destination.kind == "file" and not name.startswith("/"):
        return f"{problem}; write an absolute path, or have an administrator deploy the connection"
    return f"{problem}; to allow it, an administrator runs `molecule {shlex.join(command)}`"


def shared_places(by_environment: Mapping[str, Grants]) -> list[tuple[str, str, str]]:
    """Return each pair of environments with each place that both may reach."""
    places: dict[str, list[Grant]] = defaultdict(list)
    for environment, grants in by_environment.items():
        places[environment] = [g for g in grants.all if not g.credential and g.kind != "connector"]

    def reached(owner: str, other: str) -> set[str]:
        theirs = by_environment[other]
        return {
            grant.label
            for grant in places[owner]
            if grant in theirs.all
            or (grant.kind == "file" and theirs.covers(Destination("file", grant.name)))
            or (grant.kind == "store" and theirs.covers(Destination("store", grant.name)))
        }

    return [
        (first, second, label)
        for first, second in combinations(sorted(places), 2)
        for label in sorted(reached(first, second) | reached(second, first))
    ]
