"""Build a site's report from its state, with only the environments that the site shares.

A value that does not have the form that its field allows is left out, never shortened or escaped.
"""

import asyncio
import contextlib
import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict
from itertools import chain, islice
from typing import Any, Final

from pydantic import ValidationError

from molecule import __version__
from molecule.cluster.rules.scheduling import quotas
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.alert import PAGE, AlertInstance
from molecule.cluster.state.records.quota import Quota
from molecule.cluster.views import site_outbox_views
from molecule.hybrid.monitoring import protections
from molecule.hybrid.monitoring.outcomes import RecentOutcomes
from molecule.model.hybrid import report as r
from molecule.model.naming import part_ids
from molecule.model.naming.ids import NodeId, ProcessName
from molecule.model.runtime.disk_usage import DiskReport
from molecule.model.runtime.execution_states import PARKED
from molecule.model.settings.hybrid_settings import SiteSettings
from molecule.node.access.payloads.declared_queues import DeclaredNames

_Fields = Mapping[str, Any]
_Usage = dict[tuple[str, str], Counter[str]]

_SCANNED_AT_ONCE: Final = 2_000
_DISK_UNIT_BYTES: Final = 64 * 1024 * 1024
"""Free space is rounded to this, so that the report of an idle site does not change."""
_URGENT_MAX: Final = r.EXECUTIONS_MAX // 3
"""The share of the listed executions that parked ones get, and that failed ones get."""


async def build_report(
    state: ClusterState,
    outcomes: RecentOutcomes,
    *,
    settings: SiteSettings,
    is_shared: Callable[[str], bool],
    declared: DeclaredNames,
    voters: Sequence[str],
    disks: Mapping[NodeId, DiskReport],
    now_ms: int,
    trust: r.Trust = "unknown",
) -> r.SiteReport:
    """Return the report. Its cost grows only with the processes and the parked executions."""
    parked = await _count_parked(state)
    usage = _usage(state, parked, outcomes, is_shared, now_ms)
    processes = _valid(r.SiteProcess, _processes(state, usage), r.PROCESSES_MAX)
    return r.SiteReport(
        software=__version__,
        policy=policy_of(settings),
        trust=trust,
        nodes=_valid(r.SiteNode, _nodes(state, voters, disks), r.NODES_MAX),
        environments=_valid(
            r.SiteEnvironment,
            _environments(state, usage, settings, is_shared, now_ms),
            r.ENVIRONMENTS_MAX,
        ),
        processes=processes,
        processes_omitted=len(usage) - len(processes),
        outboxes=_valid(
            r.SiteOutbox, _outboxes(state, is_shared, declared, now_ms), r.OUTBOXES_MAX
        ),
        alerts=_valid(r.ReportedAlert, _alerts(state, is_shared, now_ms), r.ALERTS_MAX),
        executions=_valid(
            r.ReportedExecution, _executions(state, outcomes, is_shared), r.EXECUTIONS_MAX
        ),
    )


def policy_of(settings: SiteSettings) -> r.SitePolicy:
    """Return a site's settings as the hub sees them."""

    def patterns(texts: Sequence[str]) -> tuple[str, ...]:
        return tuple(text for text in texts if re.fullmatch(r.GLOB_PATTERN, text))[: r.PATTERNS_MAX]

    return r.SitePolicy(
        share=tuple(sorted(set(settings.share))),
        allow=tuple(sorted(set(settings.allow))),
        per_environment={
            pattern: r.SiteOptIns(
                share=tuple(sorted(set(settings.per_environment[pattern].share))),
                allow=tuple(sorted(set(settings.per_environment[pattern].allow))),
            )
            for pattern in patterns(sorted(settings.per_environment))
        },
        environments=patterns(settings.environments),
        allow_control=settings.allow_control,
        send_to=patterns(settings.send_to),
        listeners=patterns(settings.listeners),
    )


def _valid[PartT: r.ReportPart](
    part: type[PartT], candidates: Iterable[_Fields], limit: int
) -> tuple[PartT, ...]:
    """Return the first `limit` valid items, so that one odd name cannot stop all reports."""
    items = []
    for fields in islice(candidates, limit):
        with contextlib.suppress(ValidationError):
            items.append(part.model_validate(fields))
    return tuple(items)


async def _count_parked(state: ClusterState) -> Counter[tuple[str, str]]:
    counts: Counter[tuple[str, str]] = Counter()
    ids = list(dict.keys(state.parked))  # Iterating in insertion order is much slower.
    for start in range(0, len(ids), _SCANNED_AT_ONCE):
        executions = filter(None, map(state.executions.get, ids[start : start + _SCANNED_AT_ONCE]))
        counts.update((execution.environment, execution.process) for execution in executions)
        await asyncio.sleep(0)
    return counts


def _usage(
    state: ClusterState,
    parked: Counter[tuple[str, str]],
    outcomes: RecentOutcomes,
    is_shared: Callable[[str], bool],
    now_ms: int,
) -> _Usage:
    usage: _Usage = defaultdict(Counter)
    for name, deployment in state.deployments.items():
        if not deployment.is_deleted and is_shared(deployment.environment):
            usage[name] = Counter()
    for name, share in state.shares.items():
        if share.open and is_shared(name[0]):
            pending = max(0, share.open - share.held - parked[name])
            usage[name].update(running=share.held, pending=pending, parked=parked[name])
    for environment, process, field, count in outcomes.counts(now_ms=now_ms):
        usage[environment, process][field] += count
    return usage


def _processes(state: ClusterState, usage: _Usage) -> Iterator[_Fields]:
    def urgency(name: tuple[str, str]) -> tuple[int, int, tuple[str, str]]:
        counts = usage[name]
        return -counts["parked"] - counts["failed"], -counts.total(), name

    for environment, process in sorted(usage, key=urgency):
        deployment = state.deployments.get((environment, ProcessName(process)))
        yield {
            "environment": environment,
            "process": process,
            "paused": deployment is not None and deployment.pause is not None,
            **usage[environment, process],
        }


def _environments(
    state: ClusterState,
    usage: _Usage,
    settings: SiteSettings,
    is_shared: Callable[[str], bool],
    now_ms: int,
) -> Iterator[_Fields]:
    totals: dict[str, Counter[str]] = defaultdict(Counter)
    for (environment, _), counts in usage.items():
        totals[environment].update(counts)
    for environment in filter(is_shared, sorted(state.environments)):
        quota = quotas.quota_of(state, environment) or Quota()
        yield {
            "environment": environment,
            "usage": quotas.used(state, environment, time_ms=now_ms),
            "quota": asdict(quota),
            "rate_per_ms": quota.rate_per_ms,
            **protections.of(state, settings, environment),
            **totals[environment],
        }


def _nodes(
    state: ClusterState, voters: Sequence[str], disks: Mapping[NodeId, DiskReport]
) -> Iterator[_Fields]:
    for node in sorted(state.nodes.values(), key=lambda node: (node.id not in voters, node.id)):
        disk = disks.get(node.id) or DiskReport(0, 0, 0)
        yield {
            "id": node.id,
            "voter": node.id in voters,
            "leader": node.id == state.leader,
            "up": node.is_up,
            "draining": node.is_draining,
            "software": node.software.partition("+")[0],
            "disk_total_bytes": disk.total_bytes,
            "disk_free_bytes": disk.available_bytes // _DISK_UNIT_BYTES * _DISK_UNIT_BYTES,
        }


def _outboxes(
    state: ClusterState, is_shared: Callable[[str], bool], declared: DeclaredNames, now_ms: int
) -> Iterator[_Fields]:
    outboxes = site_outbox_views.list_outboxes(state, now_ms=now_ms)
    for figures in sorted(outboxes, key=lambda figures: -figures.depth):
        environment, target = figures.outbox
        if is_shared(environment):
            # A name in a report must start with a letter or a digit.
            site, target_environment, process = (
                declared.target_label(name).removeprefix("_") for name in target
            )
            yield {
                "environment": environment,
                "site": site,
                "target_environment": target_environment,
                "target_process": process,
                "depth": figures.depth,
                "size_bytes": figures.size_bytes,
                "percent_full": figures.percent_full,
                "oldest_age_ms": figures.oldest_age_ms,
                "delivered": figures.delivered,
                "missing": figures.missing,
            }


def _alerts(
    state: ClusterState, is_shared: Callable[[str], bool], now_ms: int
) -> Iterator[_Fields]:
    processes = {process for environment, process in state.deployments if is_shared(environment)}

    def concerns_shared_work(alert: AlertInstance) -> bool:
        # Most alerts about a process do not name its environment.
        if "environment" in alert.labels:
            return is_shared(alert.labels["environment"])
        return "process" not in alert.labels or alert.labels["process"] in processes

    firing = [alert for alert in state.alerts.fired.values() if alert.is_firing]
    firing.sort(key=lambda alert: (alert.severity != PAGE, -alert.since_ms, alert.id))
    for alert in filter(concerns_shared_work, firing):
        yield {
            "name": alert.name,
            "severity": alert.severity,
            "labels": {
                label: alert.labels[label]
                for label in r.ALERT_LABELS
                if re.fullmatch(r.NAME_PATTERN, alert.labels.get(label, ""))
            },
            "began_at_ms": alert.since_ms,
            "silenced": state.alerts.is_suppressed(alert, time_ms=now_ms),
        }


def _executions(
    state: ClusterState, outcomes: RecentOutcomes, is_shared: Callable[[str], bool]
) -> Iterator[_Fields]:
    """Yield the latest parked, failed, running and finished executions, in that order."""

    def latest(executions: Iterable[Execution], limit: int) -> Iterator[_Fields]:
        shared = (one for one in executions if is_shared(one.environment))
        return map(_unfinished, islice(shared, limit))

    parked = map(state.executions.__getitem__, islice(reversed(state.parked), _SCANNED_AT_ONCE))
    active = (
        execution
        for execution in islice(reversed(state.executions.values()), _SCANNED_AT_ONCE)
        if execution.state not in PARKED and part_ids.SEPARATOR not in execution.id
    )
    return chain(
        latest(parked, _URGENT_MAX),
        map(_finished, islice(outcomes.failed, _URGENT_MAX)),
        latest(active, _URGENT_MAX // 2),
        map(_finished, outcomes.others),
    )


def _unfinished(execution: Execution) -> _Fields:
    in_doubt = (intent.step for intent in execution.intents.values() if intent.is_in_doubt)
    return {
        "id": execution.id,
        "environment": execution.environment,
        "process": execution.process,
        "version": execution.version,
        "state": execution.state.value,
        "step": _if_matches(r.STEP_PATTERN, next(in_doubt, "")),
        "accepted_at_ms": execution.accepted_at_ms,
        "changed_at_ms": execution.changed_at_ms,
    }


def _finished(view: _Fields) -> _Fields:
    copied = ("id", "environment", "process", "version", "state", "accepted_at_ms", "changed_at_ms")
    return {
        **{field: view.get(field) for field in copied},
        "step": _if_matches(r.STEP_PATTERN, view.get("step", "")),
        "error_code": _if_matches(r.ERROR_CODE_PATTERN, view.get("error_code", ""), "other"),
    }


def _if_matches(pattern: str, value: str, otherwise: str = "") -> str:
    return value if re.fullmatch(pattern, value) else otherwise
