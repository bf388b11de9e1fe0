"""Handle commands that store versions and environments, activate versions and pause processes.

Process definitions are validated before the command is proposed.

Invariant: a version's content never changes, and every active version exists.
"""

from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from molecule.cluster.lifecycle import completion_events, deadline_breaches
from molecule.cluster.rules import listener_routes, replay_table, trigger_starts
from molecule.cluster.rules.data import document_refs, retention, version_numbers
from molecule.cluster.rules.executions import lost_keys, step_records
from molecule.cluster.rules.scheduling import connection_gates, run_queues, trigger_index
from molecule.cluster.rules.scheduling.overlap_policy import ON_PARK, OVERLAPS
from molecule.cluster.state import row_codec
from molecule.cluster.state.cluster_state import (
    ClusterState,
    Deployment,
    Environment,
    FormerVersion,
    Pause,
    Version,
)
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.records.concurrency_key import KeyName
from molecule.cluster.state.records.restore import RestoreHold
from molecule.cluster.state.replicated_limits import clamp_duration
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.wire.v1 import commands_pb2 as wire

FAILOVERS: Final = ("resume", "restart", "hold", "fail")
CRASH_BUDGET: Final = 3
"""Default number of crashes of its dedicated worker after which an execution is quarantined."""

HOLD_FOR_MS: Final = 600_000
"""Default time that an execution with `failover: hold` waits for its lost node to return."""
ISOLATIONS: Final = ("shared", "process")

PAUSE_MODES: Final = ("", "freeze", "stop")

DURABILITIES: Final = ("durable", "volatile")

FORMER_MAX: Final = 10
"""Maximum number of rollback targets that a deployment remembers."""


NOT_DEPLOYED: Final = "none"
"""The value of `ActivateVersion.replaces` that expects no version to be active."""

_ON_DEAD_LETTER: Final = ("", "continue", "hold_key")
_SPREADS: Final = ("", "node", "zone")


def lacks_traits(state: ClusterState, version: Version, traits: Iterable[str]) -> bool:
    """Return whether a stored version takes these traits, which it was stored without."""
    is_open = not version.traits or state.rules_version >= replay_table.ADDED_TRAITS
    return is_open and set(traits) > set(version.traits)


def put_version(state: ClusterState, command: wire.PutVersion, changes: Changes) -> Outcome:
    """Store a version; storing the same version again only adds its missing traits."""
    options = command.options
    if not _is_name(command.process):
        return Rejected("invalid", {"field": "process"})
    if not _is_name(command.version):
        return Rejected("invalid", {"field": "version"})
    if options.failover not in ("", *FAILOVERS):
        return Rejected("invalid", {"field": "failover"})
    if options.isolation not in ("", *ISOLATIONS):
        return Rejected("invalid", {"field": "isolation"})
    if options.on_dead_letter not in _ON_DEAD_LETTER:
        return Rejected("invalid", {"field": "on_dead_letter"})
    if options.on_park not in ("", *ON_PARK):
        return Rejected("invalid", {"field": "on_park"})
    if (invalid_field := _invalid_option(state, options)) is not None:
        return Rejected("invalid", {"field": invalid_field})
    name = (ProcessName(command.process), VersionId(command.version))
    row = "/".join(name)
    if name in state.versions:
        if lacks_traits(state, state.versions[name], options.traits):
            changes.dirty.mark("versions", row)
            state.versions[name] = replace(state.versions[name], traits=tuple(options.traits))
        return Applied(0, {"repeated": True})

    changes.dirty.mark("versions", row)
    number = version_numbers.assign_next(state, name[0], changes)
    state.versions_of.setdefault(name[0], {})[name[1]] = None
    state.versions[name] = Version(
        process=name[0],
        id=name[1],
        number=number,
        failover=options.failover or "resume",
        keyed=options.keyed,
        concurrency_limit=max(options.concurrency_limit, 1),
        timeout_ms=clamp_duration(options.timeout_ms),
        expires_ms=clamp_duration(options.expires_ms),
        dedup_window_ms=clamp_duration(options.dedup_window_ms),
        gates=tuple(row_codec.decode_gate(policy) for policy in options.gates),
        crash_budget=max(options.crash_budget, 0) or CRASH_BUDGET,
        priority=options.priority,
        require=dict(sorted(options.require.items())),
        prefer=dict(sorted(options.prefer.items())),
        has_trigger=options.has_trigger,
        on_dead_letter=options.on_dead_letter or "continue",
        tracked=options.tracked,
        hold_for_ms=clamp_duration(options.hold_for_ms) or HOLD_FOR_MS,
        isolation=options.isolation or "shared",
        overlap=options.overlap or ("queue" if options.keyed else "allow"),
        on_park=options.on_park or "block",
        share=min(max(options.share, 1), run_queues.SHARE_MAX),
        zone=options.zone,
        spread=options.spread,
        package=document_refs.store_payload(
            state, changes, f"version/{row}", slot="package", payload=command.package
        ),
        put_at_ms=state.time_ms,
        actor=actor_text(command.actor),
        listener=listener_routes.decode(options.listener) if options.HasField("listener") else None,
        durability=options.durability or "durable",
        hearing=completion_events.decode(options.hearing),
        retain_ms=retention.retain_ms(options),
        requires=tuple(options.requires),
        is_pure=options.pure,
        fast_failover=options.fast_failover,
        traits=tuple(options.traits),
        deadline=deadline_breaches.decode_deadline(options.deadline),
    )
    return Applied()


def _invalid_option(state: ClusterState, options: wire.VersionOptions) -> str | None:
    if options.overlap not in ("", *OVERLAPS):
        return "overlap"
    if options.spread not in _SPREADS:
        return "spread"
    if options.HasField("listener") and not listener_routes.is_valid(
        options.listener, rules_version=state.rules_version
    ):
        return "listener"
    if options.durability not in ("", *DURABILITIES):
        return "durability"
    return None if all(_is_name(policy.connection) for policy in options.gates) else "gates"


def put_environment(state: ClusterState, command: wire.PutEnvironment, changes: Changes) -> Outcome:
    """Set an environment's values and restart the triggers that may read them."""
    if not _is_name(command.environment):
        return Rejected("invalid", {"field": "environment"})
    existing = state.environments.get(command.environment)
    drivers = dict(sorted(command.drivers.items()))
    if existing is not None and (existing.digest, existing.drivers) == (command.digest, drivers):
        return Applied(0, {"repeated": True})

    restart_triggers(state, command.environment, changes, command.unaffected)
    owner = f"environment/{command.environment}"
    changes.dirty.mark("environments", command.environment)
    settings = document_refs.store_payload(
        state, changes, owner, slot="settings", payload=command.settings
    )
    if existing is not None:
        document_refs.release(state, changes, existing.settings.digests)
    state.environments[command.environment] = Environment(
        name=command.environment,
        digest=command.digest,
        settings=settings,
        drivers=drivers,
        failure_routes=dict(sorted(command.failure_routes.items())),
        put_at_ms=state.time_ms,
        actor=actor_text(command.actor),
    )
    changes.deployments_changed = True
    return Applied()


def activate_version(
    state: ClusterState, command: wire.ActivateVersion, changes: Changes
) -> Outcome:
    """Make a version active for new executions, and enable or disable its trigger."""
    name = (command.environment, ProcessName(command.process))
    version = state.versions.get((name[1], VersionId(command.version)))
    if command.environment not in state.environments:
        return Rejected("unknown_environment")
    if version is None:
        return Rejected("unknown_version")
    current = state.deployments.get(name)
    wanted = (version.id, command.trigger_on)
    if current and not current.is_deleted and (current.version, current.trigger_on) == wanted:
        return Applied(0, {"repeated": True})
    if _has_version_conflict(state, current, command):
        return Rejected("overtaken", {"active": current.version if current is not None else ""})
    if command.trigger_on and version.listener is not None:
        route_process = listener_routes.route_owner(state, command.environment, version.listener)
        if route_process not in (None, name[1]):
            path = f"{version.listener.method} {version.listener.path}"
            return Rejected("path_taken", {"process": route_process, "path": path})

    held = current.held if current is not None else None
    if held is None and trigger_starts.is_undecided(state, name):
        held = RestoreHold(state.time_ms, 0, trigger_only=True)
    activated = Deployment(
        environment=command.environment,
        process=name[1],
        version=version.id,
        trigger_on=command.trigger_on,
        activated_at_ms=state.time_ms,
        actor=actor_text(command.actor),
        pause=current.pause if current is not None else None,
        trigger_since_ms=_trigger_since_ms(state, current, command),
        replaced=_replaced_version(current, version.id),
        former=_rollback_targets(current, version.id),
        purged_before_ms=current.purged_before_ms if current is not None else 0,
        breaches=current.breaches if current is not None else (),
        interval_since_ms=deadline_breaches.interval_on_activation(state, current, version),
        held=held,
        repeats=current.repeats if current is not None else 0,
        verify_period=current.verify_period if current is not None else None,
        keys_lost_at_ms=lost_keys.lost_at_activation(state, command.environment, current),
        first_run_until_ms=current.first_run_until_ms if current is not None else 0,
        versions_lost_at_ms=lost_keys.versions_at_activation(state, command.environment, current),
    )
    replace_deployment(state, activated, changes)
    connection_gates.configure(state, command.environment, version.gates, changes)
    return Applied()


def replace_deployment(state: ClusterState, deployment: Deployment, changes: Changes) -> None:
    """Store a deployment, update the indexes that depend on it and stop its running trigger.

    Only the affected indexes are updated, because one entry may activate a thousand processes.
    """
    name = (deployment.environment, deployment.process)
    changes.dirty.mark("deployments", "/".join(name))
    former = state.deployments.get(name, deployment)
    state.deployments[name] = deployment
    if (route := listener_routes.route_of(state, former)) is not None:
        state.routes.pop(route, None)
    if (route := listener_routes.route_of(state, deployment)) is not None:
        state.routes[route] = deployment.process
    if any(state.versions[item.process, item.version].hearing for item in (former, deployment)):
        state.subscribers = completion_events.build_index(state)
    changes.deployments_changed = True
    if name in state.triggers:
        unassign_trigger(state, changes, name)
    else:
        trigger_index.update(state, name, None)


def pause_process(state: ClusterState, command: wire.PauseProcess, changes: Changes) -> Outcome:
    """Pause or resume a process.

    Running executions continue, except in the modes `freeze` and `stop`, in which their nodes
    suspend them and give up ownership.
    """
    name = (command.environment, ProcessName(command.process))
    current = state.deployments.get(name)
    if current is None:
        return Rejected("unknown_process")
    mode = (
        command.mode
        if command.paused and state.rules_version >= replay_table.OPERATOR_CONTROLS
        else ""
    )
    if mode not in PAUSE_MODES:
        return Rejected("invalid", {"field": "mode"})
    if (command.paused, mode) == (
        current.pause is not None,
        current.pause.mode if current.pause else "",
    ):
        return Applied(0, {"repeated": True})

    changes.dirty.mark("deployments", "/".join(name))
    reason = step_records.truncate(state, command.reason)
    pause = None
    if command.paused:
        pause = Pause(state.time_ms, actor_text(command.actor), reason, state.index, mode)
    if mode:
        changes.frozen.append(name)
    state.deployments[name] = replace(current, pause=pause)
    return Applied()


def settle_key(state: ClusterState, command: wire.SettleKey, changes: Changes) -> Outcome:
    """Release a concurrency key that dead letters block, so that the next execution can start."""
    process = ProcessName(command.process)
    key = KeyName(command.environment, process, command.concurrency_key)
    if key not in state.key_holds:
        return Rejected("key_not_held")

    changes.dirty.mark("key_holds", row_codec.join_row_key(key))
    del state.key_holds[key]
    run_queues.wake_key_holders(state, key, changes)
    return Applied()


def _trigger_since_ms(
    state: ClusterState, current: Deployment | None, command: wire.ActivateVersion
) -> int:
    if not command.trigger_on:
        return 0
    # A new version continues where the previous one was; only a disabled trigger starts from now.
    return current.trigger_since_ms if current is not None and current.trigger_on else state.time_ms


def _has_version_conflict(
    state: ClusterState, current: Deployment | None, command: wire.ActivateVersion
) -> bool:
    """Return whether the active version differs from the one the caller expected to replace."""
    if not command.replaces:
        return False
    if (
        command.replaces == NOT_DEPLOYED
        and state.rules_version >= replay_table.REPLACES_NOT_DEPLOYED
    ):
        return current is not None and not current.is_deleted
    return current is None or current.is_deleted or current.version != command.replaces


def _replaced_version(current: Deployment | None, version: VersionId) -> str:
    if current is None:
        return ""
    return current.replaced if current.version == version else current.version


def _rollback_targets(current: Deployment | None, version: VersionId) -> tuple[FormerVersion, ...]:
    """Return the rollback targets after activating `version`.

    After a rollback, the versions that were rolled back are no longer targets.
    """
    if current is None:
        return ()
    if current.version == version:
        return current.former
    for position, target in enumerate(current.former):
        if target.version == version:
            return current.former[position + 1 :]
    outgoing = FormerVersion(current.version, current.activated_at_ms, current.actor)
    return (outgoing, *current.former)[:FORMER_MAX]


def restart_triggers(
    state: ClusterState,
    environment: str,
    changes: Changes,
    unaffected: wire.UnaffectedTriggers | None = None,
) -> None:
    """Restart the environment's triggers, because they keep their clients while they run.

    A trigger in `unaffected` keeps running, unless its version or settings have changed since.
    """
    current = state.environments.get(environment)
    kept = set()
    if unaffected is not None and current and current.digest == unaffected.environment_digest:
        kept = {(trigger.process, trigger.version) for trigger in unaffected.triggers}
    for name, trigger in list(state.triggers.items()):
        if name[0] == environment and (trigger.process, trigger.version) not in kept:
            unassign_trigger(state, changes, name)


def unassign_trigger(state: ClusterState, changes: Changes, name: tuple[str, ProcessName]) -> None:
    """Unassign a trigger; the planner assigns it again with a new fencing token."""
    changes.dirty.mark("triggers", "/".join(name))
    changes.triggers[name] = None
    trigger_index.update(state, name, None)


def actor_text(actor: wire.Actor) -> str:
    """Format an actor as one string, such as `user:anna`."""
    return f"{actor.kind}:{actor.name}" if actor.kind or actor.name else ""


def _is_name(text: str) -> bool:
    # Row keys join names with a slash.
    return bool(text) and "/" not in text
