"""Report what an `apply` would change, without changing anything.

The files take the same path as in `apply`, up to the point where commands would be proposed, so the
plan rejects the same input.
"""

from collections.abc import Callable, Collection, Mapping
from typing import Any, Final

import orjson

from molecule.access.policy import Actor
from molecule.cluster import listening
from molecule.cluster.listener import Listener
from molecule.cluster.state import ClusterState, Deployment
from molecule.model.ids import ProcessName
from molecule.node import missing
from molecule.node.deploy import DeployDoor
from molecule.node.sources import Sources, Told
from molecule.wire.v1 import worker_pb2 as w

_ABSENT: Final = object()
_NOTHING: Final[Told] = {
    "effects": [],
    "fit": {"targets": [], "values_missing": [], "credentials": [], "credentials_missing": []},
}


class ApplyPlan:
    """Plans an `apply` against this node's replica, which the caller should catch up first."""

    def __init__(
        self,
        *,
        node: str,
        deploy: DeployDoor,
        sources: Sources,
        state: Callable[[], ClusterState],
    ) -> None:
        self._node = node
        self._deploy = deploy
        self._sources = sources
        self._state = state

    async def plan(
        self,
        actor: Actor,
        environment: str,
        files: Mapping[str, bytes],
        *,
        settings_only: bool = False,
    ) -> Told:
        """Return the changes to processes and settings, and any missing values or credentials.

        Raises the errors that `apply` would raise.
        """
        reply = await self._deploy.build(actor, environment, files, settings_only=settings_only)
        state = self._state()
        known = await self._sources.settings(environment)
        own = {built.process for built in reply.versions}
        settings = _changed_settings(known, reply.environment_settings, own)
        processes = [
            await self._process(
                environment, built, reply.environment_settings, is_touched=bool(settings)
            )
            for built in reply.versions
        ]
        return {
            "environment": environment,
            "is_new": environment not in state.environments,
            "changes": environment not in state.environments
            or bool(settings)
            or any(process["change"] != "unchanged" for process in processes),
            "processes": processes,
            "settings": settings,
            "left_alone": sorted(
                process
                for place, process in state.deployments
                if place == environment and process not in own
            ),
            "warnings": self._deploy.warnings(environment, reply),
        }

    async def _process(
        self, environment: str, built: w.BuiltVersion, settings: bytes, *, is_touched: bool
    ) -> Told:
        """Return the plan for one process, without details if it and the settings are unchanged."""
        state = self._state()
        name = (environment, ProcessName(built.process))
        known = state.deployments.get(name)
        change = _change(known, built)
        told = _NOTHING
        if is_touched or change != "unchanged":
            told = await self._sources.describe(built.package, settings)
        fit = told["fit"]
        addresses = {one["connection"]: one["address"] for one in fit["targets"]}
        wanted = built.options.listener if built.options.HasField("listener") else None
        return {
            "process": built.process,
            "change": change,
            "version": built.version,
            "active_version": known.version if known else "",
            "has_trigger": built.options.has_trigger or wanted is not None,
            "trigger_on": built.trigger_on,
            "trigger_was_on": known.trigger_on if known else False,
            "listener": _path(environment, listening.listener(wanted) if wanted else None),
            "listener_was": _path(environment, self._listener(known)),
            "connections": fit["targets"],
            "effects": [
                {
                    "step": one["step"],
                    "type": one["type"],
                    "effect": one["effect"],
                    "connection": one["connection"],
                    "address": addresses.get(one["connection"], ""),
                }
                for one in told["effects"]
            ],
            "missing": [
                *(f"$environment.values.{value} is not set" for value in fit["values_missing"]),
                *missing.credentials(state, environment, fit, node=self._node),
            ],
        }

    def _listener(self, known: Deployment | None) -> Listener | None:
        if known is None:
            return None
        return self._state().versions[known.process, known.version].listener


def _path(environment: str, found: Listener | None) -> str:
    return listening.address(environment, found)


def _change(known: Deployment | None, built: w.BuiltVersion) -> str:
    if known is None:
        return "new"
    if known.version != built.version:
        return "changed"
    return "unchanged" if known.trigger_on == built.trigger_on else "switched"


def _changed_settings(known: bytes, wanted: bytes, own: Collection[str]) -> list[dict[str, Any]]:
    """Return the changed settings, except the trigger switches of the processes in `own`.

    Those switches are reported with their process.
    """
    before, after = _flat(known, own), _flat(wanted, own)
    return [
        {"name": name, "was": before.get(name), "becomes": after.get(name)}
        for name in sorted(before.keys() | after.keys())
        if before.get(name, _ABSENT) != after.get(name, _ABSENT)
    ]


def _flat(settings: bytes, own: Collection[str]) -> dict[str, Any]:
    if not settings:
        return {}
    found = orjson.loads(settings)
    flat = {f"values.{name}": value for name, value in found["values"].items()}
    for connection, fields in found["connections"].items():
        flat |= {f"connections.{connection}.{name}": value for name, value in fields.items()}
        if not fields:
            flat[f"connections.{connection}"] = {}
    for route, told in found.get("routes", {}).items():
        flat |= {f"routes.{route}.{name}": value for name, value in told["written"].items()}
    others = found["triggers"].items()
    return flat | {f"triggers.{name}": is_on for name, is_on in others if name not in own}
