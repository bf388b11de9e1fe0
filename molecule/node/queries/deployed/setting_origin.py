"""Record which settings were changed in the console, and the value that the repository had.

A record names the value that the console deployed, and counts only while that value is active.
Records can therefore be written before a deployment that may still fail or wait for approval.
"""

import hashlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from itertools import zip_longest
from typing import Any, Final

import orjson

from molecule.cluster.state.cluster_state import ClusterState
from molecule.definition.resources import settings_tree, stored_connections
from molecule.definition.resources.settings_tree import KeyPath
from molecule.model.codec import lossless_json
from molecule.node.access.records import version_bases
from molecule.node.access.records.record_store import RecordKind
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

STORED_FILE: Final = "connections/"
"""Starts the name under which a connection file in the settings is marked, as a setting is."""
_VALUES_MAX: Final = 8
"""How many values are remembered per setting, because a newer one may never become active."""


@dataclass(frozen=True, slots=True)
class _ConsoleSetting:
    environment: str
    name: str
    digests: tuple[str, ...]
    bases: tuple[str, ...] = ()


_CONSOLE_SETTINGS: Final = RecordKind("console_setting", _ConsoleSetting)


def marks(state: ClusterState, environment: str) -> dict[str, dict[str, str]]:
    """Map each marked setting's console values to the repository's value, all as digests.

    The repository's value is empty if the mark does not have it.
    """
    records = state.access.kinds.get(_CONSOLE_SETTINGS.name, {}).values()
    return {
        each.name: dict(zip_longest(each.digests, each.bases, fillvalue=""))
        for each in map(_CONSOLE_SETTINGS.decode, records)
        if each.environment == environment
    }


def put(environment: str, name: str, values: Mapping[str, str]) -> c.AccessChange:
    """Return the change that replaces a setting's entry in `marks`."""
    key = digest([environment, name])
    if not values:
        return _CONSOLE_SETTINGS.delete(key)
    bases = tuple(values.values())
    record = _ConsoleSetting(environment, name, tuple(values)[:_VALUES_MAX], bases[:_VALUES_MAX])
    return _CONSOLE_SETTINGS.put(key, record)


def effective(
    state: ClusterState, environment: str, settings: bytes, built: Iterable[w.BuiltVersion] = ()
) -> dict[KeyPath, Any]:
    """Return the settings by path, with each trigger as it is switched once `built` is active.

    The console switches a trigger without changing the stored settings.
    """
    switches: dict[str, bool] = {
        each.process: each.trigger_on for each in state.deployed_in(environment)
    }
    switches |= {version.process: version.trigger_on for version in built}
    tree = settings_tree.of_stored(settings)
    tree["triggers"] = {process: True for process, is_on in switches.items() if is_on}
    files = stored_connections.texts_by_name(settings).items()
    return settings_tree.leaves(tree | {f"{STORED_FILE}{name}.yaml": text for name, text in files})


def by_name(settings: Mapping[KeyPath, Any]) -> dict[str, Any]:
    """Return settings by their dotted names."""
    return {".".join(path): value for path, value in settings.items()}


def change_id(name: str, value: str, base: str) -> str:
    """Return the ID by which an export names a console change. Both values are digests."""
    return digest([name, value, base])[:12]


def active_changes(state: ClusterState, environment: str, settings: bytes) -> list[str]:
    """Return the IDs of the console changes to settings and processes that a repository lacks."""
    active = by_name(effective(state, environment, settings))
    changes = [
        change_id(name, value, values[value])
        for name, values in marks(state, environment).items()
        if values.get(value := digest(active.get(name)), "") not in ("", value)
    ]
    changes += (
        each.version[:12]
        for each in state.deployed_in(environment)
        if version_bases.of(state, each).applied != each.version
    )
    return sorted(changes)


def digest(value: Any) -> str:
    """Return the digest of a setting's value. None stands for an absent setting."""
    return hashlib.sha256(lossless_json.dumps(value, option=orjson.OPT_SORT_KEYS)).hexdigest()[:32]
