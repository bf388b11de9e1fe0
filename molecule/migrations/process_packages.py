"""Open the process packages of releases up to 0.8.0, whose bytes and IDs never change.

A migrated package has its files in today's language, and contains the stored package. It exists
only in memory.

Some releases gave the same files other defaults, and recorded that by marks in the package's JSON.
The first three marks are not part of the version's ID:

* `"defaults":"0.5.0"` selects that release's stricter defaults for language version 1.
* `"cascades":true` lets `sql.replace` cascade, as it did before 0.7.0.
* `"keys":"0.8.0"` says that the version may have stored keys, which `key_conditions` examines, or
  templates that were written for a release that escaped nothing.
* `"defaults":"language"` and `"reissued":true` only give the same files a second ID.
"""

import functools
import hashlib
import re
from collections.abc import Collection, Iterator, Mapping
from typing import Any, Final

import orjson

from molecule.expression.engine import NO_GUARDS, Guards
from molecule.migrations import key_conditions, number_conversions, process_files, text_formulas
from molecule.migrations.process_files import Hold

_RULES_OF_0_5: Final = 9
_RULES_OF_0_7: Final = 11
_RULES_OF_0_8: Final = 12

# The keys of a package are sorted, so each mark is at its start or at its end.
_UNMARKED: Final = b'{"file":'
_PINNED: Final = b'{"defaults":"0.5.0","file":'
_REISSUED: Final = b'{"defaults":"language","file":'
_REISSUED_PINNED: Final = b',"reissued":true}'
_CASCADING: Final = b',"cascades":true}'
_FORMER_KEYS: Final = b',"keys":"0.8.0"}'
"""It follows the mark for cascades."""
_MIGRATED: Final = b'{"migration":'
_MAY_ESCAPE: Final = re.compile(
    rb"\b(body|content|headers|html|media_type|mail\.send|message|query|url)\b|</"
)
_CASCADES_NOTE: Final = (
    "`sql.replace` now fails rather than cascade to a table that no later step fills; if another "
    "writer refills such a table, add `table_rules: cascade`"
)
_NEW_KEYS: Final = "may now give another key where a field is null or missing"
_NEW_CELLS: Final = "may now give another key where a cell is merged or its format adds zeros"
_NEW_FIELDS: Final = 'may now give another key where a CSV field is written as ="00123"'
_NEW_HEADER: Final = "now sends its own `Idempotency-Key` instead of the effect key"
_NEW_COLUMNS: Final = (
    "now adds its returned columns, unless it has `output: keep`, to documents that a later step "
    "sends or compares whole"
)
_NEW_HASH: Final = (
    "now gives another hash for a string of XML that declares an encoding other than UTF-8"
)
_NEW_ESCAPES: Final = "now escapes its values, which may change a later key"
_CHECK_KEYS: Final = (
    "so a record could be sent again. Check those records, add the line "
    f"`{key_conditions.CHECKED}` to the file, and apply it"
)


def with_marks(
    package: bytes, *, is_pinned: bool, cascades: bool, has_former_keys: bool = False
) -> bytes:
    """Return a package with these marks, in addition to those that it has."""
    has_former_keys |= package.endswith(_FORMER_KEYS)
    package = _without_end(package, _FORMER_KEYS)
    if is_pinned:
        package = _replace_start(package, _UNMARKED, _PINNED)
    if cascades and b"sql.replace" in package and not package.endswith(_CASCADING):
        package = package[:-1] + _CASCADING
    if has_former_keys and (
        key_conditions.may_have_any(package)
        or text_formulas.may_matter(package.decode(errors="replace"))
        or (b"${" in package and _MAY_ESCAPE.search(package))
    ):
        package = package[:-1] + _FORMER_KEYS
    return package


def with_marks_of_age(package: bytes, put_at_ms: int, upgrades_at_ms: Mapping[int, int]) -> bytes:
    """Return a package with the marks that follow from the rules under which it was stored."""
    rules = max((one for one, at_ms in upgrades_at_ms.items() if at_ms <= put_at_ms), default=0)
    return with_marks(
        package,
        is_pinned=rules == _RULES_OF_0_5,
        cascades=rules < _RULES_OF_0_7,
        has_former_keys=rules <= _RULES_OF_0_8,
    )


def marks_of(package: bytes) -> tuple[bool, bool]:
    """Return whether a package has the defaults of 0.5.0, and whether its replacements cascade."""
    stored = as_stored(package)
    return stored.startswith(_PINNED), _without_end(stored, _FORMER_KEYS).endswith(_CASCADING)


def has_former_keys(package: bytes) -> bool:
    """Return whether a package has the mark of a version that may have stored keys."""
    return as_stored(package).endswith(_FORMER_KEYS)


def guards(package: bytes, content: Mapping[str, Any]) -> Guards:
    """Return the inputs that a decoded package must refuse, because their meaning has changed."""
    if not has_former_keys(package):
        return NO_GUARDS
    is_checked = key_conditions.CHECKED in content["files"][content["file"]]
    may_read_keys = text_formulas.may_matter("\n".join(content["files"].values()))
    return Guards(markup=True, formulas=may_read_keys and not is_checked)


def as_stored(package: bytes) -> bytes:
    """Return the package from which this one was migrated, or else the package itself."""
    if not package.startswith(_MIGRATED):
        return package
    stored: str = orjson.loads(package)["migration"]["stored"]
    return stored.encode()


def as_built(package: bytes) -> bytes:
    """Return the bytes whose digest is the version's ID."""
    stored = _without_end(_without_end(as_stored(package), _FORMER_KEYS), _CASCADING)
    return _replace_start(stored, _PINNED, _UNMARKED)


def may_be_old(package: bytes) -> bool:
    """Return False if `migrate` would return the package unchanged, without parsing any YAML."""
    if not package.startswith((_UNMARKED, _PINNED, _REISSUED)):
        return False
    try:
        files = orjson.loads(package)["files"].items()
        is_marked = package.endswith((_CASCADING, _FORMER_KEYS))
        return is_marked or any(
            process_files.may_be_old(path, text) or number_conversions.may_have_any(text)
            for path, text in files
        )
    except orjson.JSONDecodeError, KeyError, AttributeError, TypeError:
        return False  # The package's decoder reports the damage.


def migrate(package: bytes) -> bytes:
    """Return a package with its files in today's language."""
    return _migrate(package) if may_be_old(package) else package


@functools.lru_cache(maxsize=64)
def _migrate(package: bytes) -> bytes:
    content, (is_pinned, cascades) = orjson.loads(package), marks_of(package)
    texts = "\n".join(f"{path}\n{text}" for path, text in content["files"].items())
    may_read_keys = has_former_keys(package) and text_formulas.may_matter(texts)

    def migrated(*, cascades: bool) -> dict[str, process_files.MigratedFile]:
        return {
            path: process_files.migrate(
                path,
                content["files"],
                has_defaults_of_0_5=is_pinned,
                cascades=cascades,
                guards_formulas=may_read_keys and key_conditions.CHECKED not in text,
            )
            for path, text in content["files"].items()
            if process_files.may_be_old(path, text) or path.startswith("processes/")
        }

    files, notes = migrated(cascades=False), []
    if cascades and (cascading := migrated(cascades=True)) != files:
        # Files in version 2 can be deployed again under the same ID, and must then behave as they
        # do on a new cluster.
        if any(one.is_version_1 for one in files.values()):
            files = cascading
        else:
            notes.append(_CASCADES_NOTE)
    holds = [
        (f"{description} of {path}", connection)
        for path, one in files.items()
        for description, connection in one.holds
    ]
    holds += [(one, "") for one in number_conversions.find(content["files"])]
    notes += [f"{path}: {change}" for path, one in files.items() for change in one.changes]
    keys = list(_unkept_keys(content["files"])) if has_former_keys(package) else []
    if not notes and not holds and not keys:
        return package
    content["files"] |= {path: one.text for path, one in files.items()}
    notes += [f"{one}, {_CHECK_KEYS}" for one in keys]
    migration = {"stored": package.decode(), "notes": notes, "holds": holds, "keys": keys}
    return orjson.dumps({"migration": migration} | content)


def _unkept_keys(files: Mapping[str, str]) -> Iterator[str]:
    for path, text in files.items():
        is_examined = path.startswith("processes/") and key_conditions.CHECKED not in text
        if is_examined and (root := process_files.load_stored(text)):
            yield from (f"{one} of {path} {_NEW_KEYS}" for one in key_conditions.find(root))
            yield from (
                f"{one} of {path} {_NEW_CELLS}" for one in key_conditions.from_workbooks(root)
            )
            yield from (
                f"{one} of {path} {_NEW_HEADER}" for one in key_conditions.own_headers(root)
            )
            yield from (
                f"{one} of {path} {_NEW_COLUMNS}" for one in key_conditions.joined_columns(root)
            )
            yield from (f"{one} of {path} {_NEW_HASH}" for one in key_conditions.xml_hashes(root))
            yield from (
                f"{one} of {path} {_NEW_ESCAPES}" for one in key_conditions.escaped_texts(root)
            )
            yield from (
                f"{one} in {path} {_NEW_FIELDS}" for one in text_formulas.unguarded(text, files)
            )


def notes(package: bytes) -> list[str]:
    """Return the changes that the migration has made to a package's files."""
    return orjson.loads(package)["migration"]["notes"] if package.startswith(_MIGRATED) else []


def may_be_held(package: bytes) -> bool:
    """Return whether a migrated package has a setting that holds it in some environment."""
    migration = orjson.loads(package)["migration"] if package.startswith(_MIGRATED) else {}
    return bool(migration.get("holds") or migration.get("keys"))


def hold(content: Mapping[str, Any], urls: Mapping[str, str]) -> str:
    """Return why a decoded package must not run with connections of these URLs, or ""."""
    known = {name: [url] for name, url in urls.items()}
    holds = (Hold(*one) for one in content.get("migration", {}).get("holds", ()))
    if not (settings := [one.description for one in holds if one.applies(known)]):
        keys = content.get("migration", {}).get("keys")
        return f"in {content['process']}, {' and '.join(keys)}, {_CHECK_KEYS}" if keys else ""
    return (
        f"this version of {content['process']} relies on {', '.join(settings)}, which this release "
        "has removed, so it could write other values. Export its files, delete the setting, and "
        "apply them"
    )


def migrate_folder(files: Mapping[str, bytes], *, is_pinned: bool) -> dict[str, bytes]:
    """Return the files of stored versions in today's language."""
    texts = {path: content.decode() for path, content in files.items()}
    migrated = process_files.migrate_all(texts, has_defaults_of_0_5=is_pinned)
    return {path: text.encode() for path, text in migrated.items()}


def restore(
    built: bytes, originals: Mapping[str, bytes], changed: Collection[str], version: str
) -> bytes | None:
    """Return the package with this ID, given a build of its files after `migrate_folder`."""
    content = orjson.loads(built)
    content["files"] |= {
        path: originals[path].decode() for path in content["files"].keys() & changed
    }
    plain = orjson.dumps(content, option=orjson.OPT_SORT_KEYS)
    reissued = (_replace_start(plain, _UNMARKED, _REISSUED), plain[:-1] + _REISSUED_PINNED)
    matches = (one for one in (plain, *reissued) if hashlib.sha256(one).hexdigest() == version)
    return next(matches, None)


def _replace_start(package: bytes, old: bytes, new: bytes) -> bytes:
    return new + package[len(old) :] if package.startswith(old) else package


def _without_end(package: bytes, mark: bytes) -> bytes:
    return package.removesuffix(mark) + b"}" if package.endswith(mark) else package
