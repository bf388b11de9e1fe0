"""Promote and roll back: activate another stored version without rebuilding it.

The version is first validated against the target environment's settings. If it cannot run there,
the error names what is missing.

Invariant: the command is never retried after an unknown outcome, because that could undo a change
that an operator made in between.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

import orjson

from molecule.access import policy
from molecule.access.policy import Action, Actor
from molecule.cluster.state import ClusterState, Deployment, Version
from molecule.config import Limits
from molecule.model.errors import Conflict, Finding, InvalidProcess, NotFound
from molecule.model.ids import ProcessName
from molecule.node import given_reasons, missing, refusals, wire
from molecule.node.forwarder import Forwarder
from molecule.node.sources import Sources, Told, short, version_named
from molecule.node.submit import deployed
from molecule.wire.v1 import commands_pb2 as c


@dataclass(frozen=True, slots=True)
class _Wanted:
    """The version to activate in an environment, replacing `active`."""

    environment: str
    version: Version
    active: Deployment | None
    reason: str


class VersionActions:
    """Promotes and rolls back versions. The caller must catch up the replica first."""

    def __init__(
        self,
        *,
        node: str,
        forwarder: Forwarder,
        sources: Sources,
        state: Callable[[], ClusterState],
        limits: Limits,
    ) -> None:
        self._node = node
        self._forwarder = forwarder
        self._sources = sources
        self._state = state
        self._limits = limits

    async def promote(
        self, actor: Actor, process: str, fields: Mapping[str, Any], *, within_s: float
    ) -> Told:
        """Activate in one environment the version that is active in another."""
        policy.check(actor, Action.APPLY)
        state, name = self._state(), ProcessName(process)
        source, target = str(fields["from_environment"]), str(fields["environment"])
        found = deployed(state, name, source)
        seen = str(fields.get("version") or "")
        if not found.version.startswith(seen):
            running = short(found.version)
            raise Conflict(f"{source} runs version {running} of {process} now, not {seen}")
        if target not in state.environments:
            there = ", ".join(sorted(state.environments))
            raise NotFound(
                f"there is no environment {target}; existing environments: {there} (to "
                "create an environment, apply only its settings first)"
            )
        wanted = _Wanted(
            target,
            state.versions[name, found.version],
            state.deployments.get((target, name)),
            given_reasons.read(fields, self._limits),
        )
        _check_seen(wanted, fields)
        fit = await self._fit(wanted)
        known = orjson.loads(await self._sources.settings(source))["values"]
        # A value that the source does not set either is optional, or is a bug in the process.
        lacking = [value for value in fit["values_missing"] if value in known]
        if lacking:
            raise InvalidProcess(
                tuple(
                    Finding(
                        *(f"environments/{target}.yaml", 1, 1, f"values.{value}"),
                        f"is missing; {process} reads it, and {source} has it",
                    )
                    for value in lacking
                )
            )
        return await self._activate(actor, wanted, fit, within_s=within_s)

    async def roll_back(
        self, actor: Actor, process: str, fields: Mapping[str, Any], *, within_s: float
    ) -> Told:
        """Activate the previously active version, or the one named in `fields`."""
        policy.check(actor, Action.APPLY)
        state, name = self._state(), ProcessName(process)
        active = deployed(state, name, str(fields.get("environment") or ""))
        target = str(fields.get("version") or "")
        if not target and not active.former:
            forward = f"; it replaced {short(active.replaced)}" if active.replaced else ""
            raise Conflict(
                f"there is no record of a version of {process} that was active in "
                f"{active.environment} before {short(active.version)}{forward}: specify "
                "the version to roll back to"
            )
        target = target or active.former[0].version
        version = version_named(state, name, target)
        reason = given_reasons.read(fields, self._limits)
        wanted = _Wanted(active.environment, version, active, reason)
        _check_seen(wanted, fields)
        fit = await self._fit(wanted)
        return await self._activate(actor, wanted, fit, within_s=within_s)

    async def _fit(self, wanted: _Wanted) -> Told:
        """Check the version against its environment. Raises `InvalidProcess` if it cannot run."""
        settings = await self._sources.settings(wanted.environment)
        told = await self._sources.describe(await self._sources.package(wanted.version), settings)
        fit: Told = told["fit"]
        if fit["findings"]:
            raise InvalidProcess(tuple(Finding(**finding) for finding in fit["findings"]))
        return fit

    async def _activate(self, actor: Actor, wanted: _Wanted, fit: Told, *, within_s: float) -> Told:
        version, active = wanted.version, wanted.active
        settings = orjson.loads(await self._sources.settings(wanted.environment))
        is_on = settings["triggers"].get(version.process, active.trigger_on if active else False)
        has_trigger = version.has_trigger or version.listener is not None
        said = c.ActivateVersion(
            environment=wanted.environment,
            process=version.process,
            version=version.id,
            trigger_on=is_on and has_trigger,
            actor=wire.actor_to_wire(actor),
            replaces=active.version if active else "",
            reason=wanted.reason,
        )
        result = await self._forwarder.insist(
            [c.Command(version=1, activate_version=said)], within_s=within_s, repeat_unknown=False
        )
        refusals.applied(result, process=version.process, environment=wanted.environment)
        return {
            "process": version.process,
            "environment": wanted.environment,
            "version": version.id,
            "replaced": active.version if active else "",
            "has_trigger": has_trigger,
            "trigger_on": said.trigger_on,
            "index": result.index,
            "warnings": self._warnings(wanted, fit),
        }

    def _warnings(self, wanted: _Wanted, fit: Told) -> list[str]:
        return [
            *(
                f"$environment.values.{value} is not set in {wanted.environment}"
                for value in fit["values_missing"]
            ),
            *missing.credentials(self._state(), wanted.environment, fit, node=self._node),
        ]


def _check_seen(wanted: _Wanted, fields: Mapping[str, Any]) -> None:
    """Raise `Conflict` if the caller expected a different version to be active."""
    seen = str(fields.get("instead_of") or "")
    active = wanted.active.version if wanted.active else ""
    if seen and (not active or not active.startswith(seen)):
        running = f"runs version {short(active)}" if active else "runs no version"
        raise Conflict(
            f"{wanted.environment} {running} now, not {seen}: check the active version and "
            "try again"
        )
