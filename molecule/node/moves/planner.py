"""Gather the inputs of a fleet plan from a hub's state, and turn the plan into records.

Invariant: a plan's records are committed before, or together with, the change that it describes.
"""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache
from itertools import chain
from typing import Any, Final, NamedTuple

import orjson
from pydantic import TypeAdapter

from molecule.access.policy import Actor
from molecule.cluster.rules import trigger_starts
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.model.errors import InvalidProcess
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.model.runtime.versions.process_systems import ProcessSystems
from molecule.model.settings import site_overrides
from molecule.node.access.records import site_attachment_records
from molecule.node.access.records.promotion_records import Content
from molecule.node.access.records.record_store import RecordStore
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.moves import fleet_plan, held_sites, missing_values, site_holds, unknown_pauses
from molecule.node.moves.fleet_plan import ClusterChange, Evidence, Placement, Process, listed
from molecule.node.moves.records import (
    DROPPED,
    ENROLMENTS,
    HELD_SITES,
    LAST_RAN,
    MOVED,
    DroppedSite,
)
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

_SITE_CREDENTIAL_KIND: Final = "site_credential"
_CACHED_MAX: Final = 4096


class Planned(NamedTuple):
    """A version that a deployment activates. `package` is empty if the version is stored."""

    version: str
    options: Version | c.VersionOptions
    trigger_on: bool
    package: bytes = b""


@dataclass(frozen=True, slots=True)
class MovePlan:
    """The effect of a change on one environment, and the records that make it safe."""

    environment: str
    changes: Mapping[str, ClusterChange] = field(default_factory=dict)
    records: Sequence[c.AccessChange] = ()
    switched_off: frozenset[tuple[str, str]] = frozenset()
    """The clusters and processes whose holds take effect only when the trigger is switched on."""
    warnings: Sequence[str] = ()

    def rows(self) -> Iterator[dict[str, Any]]:
        """Yield a `ClusterChangeShape` for each affected cluster."""
        for cluster, change in self.changes.items():
            risks = defaultdict[str, list[dict[str, str]]](list)
            for process, (outcome, reason) in change.verdicts.items():
                if (cluster, process) not in self.switched_off:
                    risks[outcome].append({"process": process, "reason": reason})
                elif outcome == "repeats":
                    later = f"{reason}, so its trigger will be held when it is switched on"
                    risks["may_repeat"].append({"process": process, "reason": later})
            lists = {
                "gains": change.gains,
                "loses": change.loses,
                "keeps_running": change.keeps_running,
                "repeats": risks["repeats"],
                "may_repeat": risks["may_repeat"],
            }
            if any(lists.values()):
                yield {"environment": self.environment, "site": cluster, **lists}

    def sentences(self) -> list[str]:
        """Describe the plan for the warnings of a deployment, each sentence once."""
        groups = defaultdict[tuple[str, str, str], list[str]](list)
        for row in self.rows():
            for kind in ("gains", "loses"):
                for process in row[kind]:
                    groups[process, kind, ""].append(row["site"])
            for kind in ("repeats", "may_repeat"):
                for each in row[kind]:
                    groups[each["process"], kind, each["reason"]].append(row["site"])
        described = (
            f"{process}: {self._describe(kind, reason, clusters)}"
            for (process, kind, reason), clusters in sorted(groups.items())
        )
        return [*described, *self.warnings]

    def _describe(self, kind: str, reason: str, clusters: Sequence[str]) -> str:
        names, name = listed(clusters), "SITE" if clusters[1:] else clusters[0]
        return {
            "gains": f"this change deploys it to {names}",
            "loses": f"this change removes it from {names}",
            "may_repeat": f"at {names} it may process past input again: {reason}",
            "repeats": f"at {names} it would process past input again: {reason}; its trigger is "
            f"held there until you run `molecule site start {name} --environment "
            f"{self.environment} --from now` (or `beginning`)",
        }[kind]


class MovePlanner:
    """Plans the changes of attachments, labels and deployments, on any voter."""

    def __init__(
        self, state: Callable[[], ClusterState], records: RecordStore, sources: SourceQueries
    ) -> None:
        self._state, self._records, self._sources = state, records, sources
        self._systems: dict[tuple[str, ...], ProcessSystems] = {}

    async def of_clusters(self, environment: str, clusters: Sequence[str]) -> MovePlan:
        """Plan the change after which an environment is attached to these clusters."""
        before = await self._placement(environment)
        after = replace(before, clusters=tuple(clusters), obeys_runs_at=True)
        plan = await self._plan(environment, before, after, {})
        joining = set(clusters) - set(before.clusters)
        unset = await missing_values.of_deployed(self._state(), self._sources, environment, joining)
        return replace(plan, warnings=[*plan.warnings, *unset])

    async def of_overwrite(self, environment: str) -> MovePlan:
        """Plan the change after which the held sites run what the hub has."""
        desired = await self._placement(environment)
        return await self._plan(environment, desired, desired, {})

    async def of_build(self, environment: str, build: w.WorkerReply) -> MovePlan:
        """Plan the deployment of built processes. Call this before they are activated."""
        planned = {
            each.process: Planned(each.version, each.options, each.trigger_on, each.package)
            for each in build.versions
        }
        return await self.of_versions(environment, planned, build.environment_settings)

    async def of_versions(
        self, environment: str, planned: Mapping[str, Planned], settings: bytes = b""
    ) -> MovePlan:
        """Plan the activation of versions, with new settings if there are any."""
        if site_attachment_records.attached_clusters(self._state(), environment) is None:
            return MovePlan(environment)
        before = await self._placement(environment)
        processes = {
            name: Process(one.version, one.options.traits, one.options.has_trigger, one.trigger_on)
            for name, one in planned.items()
        }
        after = replace(
            before,
            processes={**before.processes, **processes},
            settings=orjson.loads(settings) if settings else before.settings,
        )
        packages = {name: each.package for name, each in planned.items()}
        return await self._plan(environment, before, after, packages)

    async def hold_moved_triggers(
        self,
        actor: Actor,
        content: Content,
        commands: Sequence[c.Command],
        settings: bytes,
        packages: Mapping[str, bytes],
        *,
        within_s: float,
    ) -> None:
        """Store the holds of a deployment that is about to be committed."""
        state = self._state()
        if site_attachment_records.attached_clusters(state, content.environment) is None:
            return
        new = {
            (each.put_version.process, each.put_version.version): each.put_version.options
            for each in commands
            if each.HasField("put_version")
        }
        planned = {}
        for each in content.processes:
            name = (ProcessName(each.process), VersionId(each.version))
            if (options := new.get(name) or state.versions.get(name)) is not None:
                package = packages.get(each.process, b"")
                planned[each.process] = Planned(each.version, options, each.trigger_on, package)
        settings = settings if content.changes_settings else b""
        if records := (await self.of_versions(content.environment, planned, settings)).records:
            await self._records.commit(actor, records, within_s=within_s)

    async def _placement(self, environment: str) -> Placement:
        settings = orjson.loads(await self._sources.settings(environment) or b"{}")
        state = self._state()
        clusters = site_attachment_records.attached_clusters(state, environment)
        processes = {}
        for each in state.deployed_in(environment):
            version = state.versions[each.process, each.version]
            processes[str(each.process)] = Process(
                version.id, version.traits, version.has_trigger, each.trigger_on
            )
        if clusters is None:
            clusters = [HUB] if state.runs_here(environment) else []
            return Placement(tuple(clusters), processes, settings, obeys_runs_at=False)
        return Placement(tuple(clusters), processes, settings)

    def _evidence(self, environment: str) -> Evidence:
        state, records, prefix = self._state(), self._records, f"{environment}/"

        def own(values: Mapping[str, Any]) -> dict[str, Any]:
            return {k.removeprefix(prefix): v for k, v in values.items() if k.startswith(prefix)}

        held = own(records.all(MOVED))
        held[HUB] = {
            each.process
            for each in state.deployed_in(environment)
            if trigger_starts.is_undecided(state, (environment, each.process))
        }
        credentials = own(state.access.kinds.get(_SITE_CREDENTIAL_KIND, {}))
        sites = state.access.kinds.get(ENROLMENTS.name, {})
        return Evidence(
            enrolled={name for name, site in sites.items() if ENROLMENTS.decode(site).enrolment},
            hub_positions={
                group.process
                for group in state.groups.values()
                if group.environment == environment and group.name
            },
            dropped={site: each.processes for site, each in own(records.all(DROPPED)).items()},
            held=held,
            last_ran=own(records.all(LAST_RAN)),
            own_credentials={
                (site, name) for name, _, site in (path.rpartition("/") for path in credentials)
            },
        )

    async def _plan(
        self, environment: str, before: Placement, after: Placement, packages: Mapping[str, bytes]
    ) -> MovePlan:
        held = [site for site, _, _ in site_holds.holds(self._state(), environment)]
        reported = {
            site: own
            for site in held
            if (own := self._records.get(HELD_SITES, f"{environment}/{site}")) is not None
        }
        before = held_sites.placement(before, after, reported)
        evidence = held_sites.evidence(self._evidence(environment), reported)
        systems: dict[tuple[str, str], ProcessSystems] = {}
        arrivals = fleet_plan.arrivals(before, after, evidence)
        for arrival in chain(
            fleet_plan.redirections(before, after, evidence),
            (each for each in arrivals if each.former and each.clusters),
        ):
            package = packages.get(arrival.process, b"")
            systems |= await self._arriving_systems(after, arrival, package)
            await asyncio.sleep(0)
        changes = await asyncio.to_thread(fleet_plan.plan, before, after, evidence, systems)
        running = cache(after.running)
        off = frozenset(
            (cluster, process)
            for cluster, change in changes.items()
            for process in change.verdicts
            if cluster not in running(process)
        )
        records = [
            *self._holds(environment, changes),
            *self._departures(environment, before, after, evidence, changes),
        ]
        warnings = []
        if unknown := set(held) - reported.keys():
            warnings.append(
                f"the hub cannot tell which processes run at {listed(unknown)}, so it holds no "
                "trigger that has moved there or away since the backup; check that yourself"
            )
        if set(after.clusters) - set(before.clusters):
            warnings += site_holds.outdated_warnings(self._state(), environment)
        warnings += unknown_pauses.warnings(self._state(), environment, changes)
        return MovePlan(environment, changes, records, off, warnings)

    async def _arriving_systems(
        self, after: Placement, arrival: fleet_plan.Arrival, package: bytes
    ) -> dict[tuple[str, str], ProcessSystems]:
        """Describe a process once for each source that an arriving and a former cluster share."""
        process, first = arrival.process, None
        for cluster in (*arrival.former, *arrival.clusters)[:2]:
            first = first or await self._describe(after, process, cluster, package)
        if (shape := first) is None:
            return {}

        def source(cluster: str) -> tuple[str, ...]:
            return tuple(fleet_plan.address(after, cluster, one, shape) for one in shape.sources)

        former = set(map(source, arrival.former))
        described, systems = dict[tuple[str, ...], ProcessSystems](), {}
        for cluster in arrival.clusters:
            if (key := source(cluster)) in former and key not in described:
                described[key] = await self._describe(after, process, cluster, package) or shape
            systems[process, cluster] = described.get(key, shape)
        return systems

    async def _describe(
        self, placement: Placement, process: str, cluster: str, package: bytes
    ) -> ProcessSystems | None:
        """Return None if the process cannot be opened with the cluster's settings."""
        settings = site_overrides.for_site(placement.settings, cluster)
        version = placement.processes[process].version
        key = (version, repr(settings["connections"]))
        if key not in self._systems:
            name = (ProcessName(process), VersionId(version))
            package = package or await self._sources.package(self._state().versions[name])
            try:
                fit = (await self._sources.describe(package, orjson.dumps(settings)))["fit"]
            except InvalidProcess:
                return None
            if fit["findings"] or "systems" not in fit:
                return None
            if len(self._systems) >= _CACHED_MAX:
                self._systems.clear()
            self._systems[key] = _systems_adapter().validate_python(fit["systems"])
        return self._systems[key]

    def _holds(
        self, environment: str, changes: Mapping[str, ClusterChange]
    ) -> Iterator[c.AccessChange]:
        state, now_ms = self._state(), max(wall_ms(), self._state().time_ms)
        for cluster, change in changes.items():
            repeats = {name for name, each in change.verdicts.items() if each.outcome == "repeats"}
            if cluster == HUB:
                for process in change.verdicts:
                    name = (environment, ProcessName(process))
                    if process in repeats or trigger_starts.is_undecided(state, name):
                        value = trigger_starts.UNDECIDED.encode() if process in repeats else b""
                        kind = trigger_starts.RECORD_KIND
                        yield c.AccessChange(kind=kind, name="/".join(name), value=value)
                continue
            record = f"{environment}/{cluster}"
            stored = self._records.get(MOVED, record) or {}
            moved = {name: at_ms for name, at_ms in stored.items() if name not in change.verdicts}
            moved |= dict.fromkeys(sorted(repeats), now_ms)
            if moved != stored:
                version = self._records.version(MOVED, record)
                yield MOVED.put(record, moved, expected=version) if moved else MOVED.delete(record)

    def _departures(
        self,
        environment: str,
        before: Placement,
        after: Placement,
        evidence: Evidence,
        changes: Mapping[str, ClusterChange],
    ) -> Iterator[c.AccessChange]:
        for site in evidence.dropped.keys() & set(after.clusters):
            yield DROPPED.delete(f"{environment}/{site}")
        for site, change in changes.items():
            if change.keeps_running:
                dropped = DroppedSite(environment, site, tuple(change.keeps_running), wall_ms())
                yield DROPPED.put(f"{environment}/{site}", dropped)
        for name, process in before.processes.items():
            if fleet_plan.keeps_progress(process) and not fleet_plan.active(after, name, evidence):
                ran = fleet_plan.active(before, name, evidence)
                ran -= set() if name in evidence.hub_positions else {HUB}
                if any(name in evidence.held.get(each, ()) for each in ran):
                    ran.update(evidence.last_ran.get(name, ()))  # A held trigger has done nothing.
                if ran:
                    yield LAST_RAN.put(f"{environment}/{name}", tuple(sorted(ran)))


@cache
def _systems_adapter() -> TypeAdapter[ProcessSystems]:
    return TypeAdapter(ProcessSystems)


def view(plans: Sequence[MovePlan]) -> dict[str, Any]:
    """Return the `FleetPlanShape` of a change to several environments."""
    rows = [row for plan in plans for row in plan.rows()]
    return {
        "needs_confirmation": any(row["repeats"] or row["keeps_running"] for row in rows),
        "changes": rows,
        "warnings": list(dict.fromkeys(each for plan in plans for each in plan.warnings)),
    }
