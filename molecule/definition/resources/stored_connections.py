"""Keep connection files in an environment's settings, so that they need no process to exist.

A process's own copy of such a file takes precedence.
"""

from collections.abc import Mapping
from pathlib import PurePosixPath
from typing import Any, Final

import orjson

from molecule.model.codec import lossless_json, stored_settings

_KEY: Final = "connection_files"


def files_in(settings: Mapping[str, Any]) -> dict[str, str]:
    """Return the connection files in decoded settings, including those of routes, by path."""
    return {**settings.get(_KEY, {}), **settings.get("route_files", {})}


def texts_by_name(settings: bytes) -> dict[str, str]:
    """Return the text of each stored connection file, by the name of its connection."""
    stored = orjson.loads(settings or b"{}").get(_KEY, {})
    return {name_of(path): text for path, text in stored.items()}


def name_of(path: str) -> str:
    """Return the name of the connection that a file defines, or an empty string."""
    return PurePosixPath(path).stem if path.startswith("connections/") else ""


def carry_over(current: bytes, built: bytes, repository: Mapping[str, bytes]) -> bytes:
    """Return built settings with the stored files of the connections that they still have.

    A file in `repository` replaces the stored one of the same connection, even under another path.
    """
    stored = orjson.loads(current or b"{}").get(_KEY)
    if not stored:
        return built
    settings = lossless_json.loads_stored(built)
    own = {name_of(path): path for path in sorted(repository) if path.endswith(".yaml")}
    kept = {}
    for path, text in stored.items():
        if name_of(path) not in settings["connections"]:
            continue
        if replacement := own.get(name_of(path)):
            kept[replacement] = repository[replacement].decode("utf-8-sig")
        else:
            kept[path] = text
    return _encode(settings, kept)


def with_file(settings: bytes, path: str, text: str) -> bytes:
    """Return the settings with this file in place of any other of the same connection."""
    decoded = lossless_json.loads_stored(settings)
    decoded["connections"].setdefault(name_of(path), {})
    return _encode(decoded, {**_others(decoded, name_of(path)), path: text})


def without(settings: bytes, connection: str) -> bytes:
    """Return the settings without a connection's file and address."""
    decoded = lossless_json.loads_stored(settings)
    decoded["connections"].pop(connection, None)
    return _encode(decoded, _others(decoded, connection))


def without_files(settings: Mapping[str, Any]) -> dict[str, Any]:
    """Return decoded settings without the stored files. The addresses remain."""
    return {key: value for key, value in settings.items() if key != _KEY}


def _others(settings: Mapping[str, Any], connection: str) -> dict[str, str]:
    stored = settings.get(_KEY, {})
    return {path: text for path, text in stored.items() if name_of(path) != connection}


def _encode(settings: Mapping[str, Any], files: Mapping[str, str]) -> bytes:
    rest = without_files(settings)
    return stored_settings.encode(rest | ({_KEY: files} if files else {}))
