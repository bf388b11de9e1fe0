"""Mark the packages to which the defaults of release 0.5.0 apply, or no longer apply.

That release gave language version 1 some stricter defaults, and its packages look like all others.
A node therefore *pins* a package when it reads one that the release deployed, and when it builds
that version's successor. The mark is not part of the version's ID. If two environments need the
same files with different defaults, one gets a *reissued* package, which has another ID.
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
    """Return the package without the mark that `pin` adds."""
    return _replace_start(package, _PINNED, _UNMARKED)


def reissue(package: bytes) -> bytes:
    """Return a package with the same files and defaults, but another ID."""
    if is_pinned(package):
        return package.removesuffix(_REISSUED_PINNED).removesuffix(b"}") + _REISSUED_PINNED
    return _replace_start(package, _UNMARKED, _REISSUED)


def _replace_start(package: bytes, old: bytes, new: bytes) -> bytes:
    return new + package[len(old) :] if package.startswith(old) else package
