"""Mark the packages to which the defaults of release 0.5.0 apply, or no longer apply.

That release gave language version 1 some stricter defaults, and its packages look like all others.
A node therefore *pins* a package when it reads one that the release deployed, and when it builds
that version's successor. The mark is not part of the version's ID. If two environments need the
same files with different defaults, one gets a *reissued* package, which has another ID.

Before release 0.7.0, `sql.replace` cascaded. A node marks a package that was stored by then in the
same way when it reads it. Its successors inherit the mark while they have such a step.
"""

import hashlib
from typing import Final

from molecule.model.naming.ids import VersionId

# The keys of a package are sorted, so these marks are always at its start.
_UNMARKED: Final = b'{"file":'
_PINNED: Final = b'{"defaults":"0.5.0","file":'
_REISSUED: Final = b'{"defaults":"language","file":'
# This mark is at the end, so that a node of release 0.6.0 still finds the pin at the start.
_REISSUED_PINNED: Final = b',"reissued":true}'
_CASCADING: Final = b',"cascades":true}'


def version_of(package: bytes) -> VersionId:
    """Return a version's ID, which is the SHA-256 of its package."""
    return VersionId(hashlib.sha256(unpin(package)).hexdigest())


def is_pinned(package: bytes) -> bool:
    """Return whether a package runs with the defaults of release 0.5.0."""
    return package.startswith(_PINNED)


def pin(package: bytes) -> bytes:
    """Return the package with the defaults of release 0.5.0, unless it was reissued."""
    return _replace_start(package, _UNMARKED, _PINNED)


def unpin(package: bytes) -> bytes:
    """Return the package without the marks that `pin` and `allow_cascades` add."""
    return _replace_start(_without_cascades(package), _PINNED, _UNMARKED)


def reissue(package: bytes) -> bytes:
    """Return a package with the same files and defaults, but another ID."""
    package = _without_cascades(package)
    if is_pinned(package):
        return package.removesuffix(_REISSUED_PINNED).removesuffix(b"}") + _REISSUED_PINNED
    return _replace_start(package, _UNMARKED, _REISSUED)


def may_replace_rows(package: bytes) -> bool:
    """Return False if a package has no use for `allow_cascades`, without parsing its files."""
    return b"sql.replace" in package


def allows_cascades(package: bytes) -> bool:
    """Return whether a package's replacements let every foreign key act."""
    return package.endswith(_CASCADING)


def allow_cascades(package: bytes) -> bytes:
    """Return the package with the replacements of releases before 0.7.0."""
    return _without_cascades(package)[:-1] + _CASCADING if may_replace_rows(package) else package


def _without_cascades(package: bytes) -> bytes:
    return package.removesuffix(_CASCADING) + b"}" if allows_cascades(package) else package


def _replace_start(package: bytes, old: bytes, new: bytes) -> bytes:
    return new + package[len(old) :] if package.startswith(old) else package
