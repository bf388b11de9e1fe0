"""Bring one site up to date: ask for its state, then send the credentials and files it lacks."""

import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final

from molecule.cluster.state.cluster_state import OLDEST_LIVE_RULES
from molecule.hybrid.deployment import (
    inherited_processes,
    releases,
    site_abilities,
    site_policy,
)
from molecule.hybrid.deployment.desired_state import AttachedEnvironment, Observation
from molecule.hybrid.deployment.releases import Release
from molecule.hybrid.deployment.site_credentials import CredentialIndex
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.orders import delivery, new_processes
from molecule.hybrid.records import SITES
from molecule.model.errors import ApprovalRequired, LinkDown, MoleculeError
from molecule.model.hybrid import deployment
from molecule.model.hybrid.deployment import (
    ChangeReply,
    CredentialStamp,
    EnvironmentStatus,
    Problem,
    SyncRequest,
    Wanted,
)
from molecule.node.access.records.site_attachment_records import ATTACHMENTS
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.moves import site_holds

_DEPLOY_S: Final = 120.0
_RETRY_FIRST_S: Final = 1.0
_RETRY_REFUSED_FIRST_S: Final = 30.0
_RETRY_MAX_S: Final = 300.0
_TRANSIT_MS: Final = 10_000
"""Widens the period in which a change is recent, because the request takes time to arrive."""
_OUTDATED: Final = "credential_outdated"
_MISMATCH: Final = Problem(
    code="mismatch",
    message="the site accepted the deployment, but reports other settings or versions; upgrade it",
)

Screen = Callable[[SyncRequest, Sequence[AttachedEnvironment]], Awaitable[SyncRequest]]
"""Returns the part of a request that the site may receive."""


@dataclass(slots=True)
class _Attempt:
    """The last attempt at a change that the site still lacks."""

    inputs: object
    """The change and the site's rules. If they differ, the next attempt is made at once."""
    problem: Problem | None
    delay_s: float
    retry_at_s: float


class SiteSync:
    """Synchronizes the attached environments of one site."""

    def __init__(
        self,
        context: HybridContext,
        credentials: CredentialIndex,
        site: str,
        screen: Screen | None = None,
    ) -> None:
        self._screen = screen
        self._context, self._credentials, self._site = context, credentials, site
        self._attempts: dict[tuple[str, str], _Attempt] = {}
        """By environment and credential, or with an empty credential for the deployment."""
        self._has_changed = False
        self._with_pauses: dict[str, tuple[int, int]] = {}
        """By environment, the versions of the attachment and the site at the last repetition."""

    def is_retry_due(self) -> bool:
        """Return whether a failed change should be attempted again."""
        now_s = time.monotonic()
        return any(attempt.retry_at_s <= now_s for attempt in self._attempts.values())

    def forget_attempts(self) -> None:
        """Make the next run attempt every missing change at once."""
        self._attempts = {}

    async def run(self, environments: Sequence[AttachedEnvironment]) -> bool:
        """Record the site's state and send what it lacks. Returns whether anything was changed."""
        previous, self._attempts, self._has_changed = self._attempts, {}, False
        current = {each.name: each.release for each in environments}
        request = SyncRequest(
            hub_url=self._context.config.link_url,
            environments={each.name: self._wanted(each) for each in environments},
        )
        asked_at_ms = wall_ms()
        try:
            for name in current:
                await self._repeat_pauses(name)
            screened = await self._screen(request, environments) if self._screen else request
            reply = await self._context.calls.call(self._site, deployment.SYNC, screened)
        except MoleculeError as error:
            if not isinstance(error, LinkDown):
                for environment in environments:
                    seen = environment.observations.setdefault(self._site, Observation())
                    seen.problem = site_policy.to_problem(error)
            raise
        for environment in environments:
            status = reply.environments.get(environment.name)
            if status is None or environment.release is not current[environment.name]:
                continue
            seen = Observation(status, asked_at_ms, environment.release_id, problem=status.refusal)
            if status.refusal is None:
                seen.stamps = request.environments[environment.name].credentials
                # A credential that the site keeps has another stamp in the screened request.
                sent = screened.environments[environment.name].credentials
                due = {name: each for name, each in seen.stamps.items() if sent[name] == each}
                seen.credential_problems = await self._send_credentials(
                    environment, status, due, previous
                )
            await self._send_release(environment, current[environment.name], status, seen, previous)
            if seen.is_held and seen.problem is None:
                seen.problem = inherited_processes.move_problem(
                    self._site, environment.name, status, self._moved(environment)
                )
            if seen.is_held and seen.problem is None:
                seen.problem = inherited_processes.problem(self._site, environment.name)
            environment.observations[self._site] = seen
        return self._has_changed

    async def _repeat_pauses(self, environment: str) -> None:
        """Repeat the hub's pauses if the site may have left the environment since the last run."""
        records = self._context.records
        versions = records.version(ATTACHMENTS, environment), records.version(SITES, self._site)
        if self._with_pauses.get(environment) != versions:
            await delivery.repeat_pauses(self._context, self._site, environment)
            self._with_pauses[environment] = versions

    def _wanted(self, environment: AttachedEnvironment) -> Wanted:
        rollout, changed_within_ms, failed_within_ms = environment.current_rollout(), 0, 0
        if rollout is not None and environment.is_watching(self._site):
            changed_within_ms = max(wall_ms() - rollout.unproven_since_ms, 0) + _TRANSIT_MS
            failed_within_ms = max(wall_ms() - rollout.started_at_ms, 0)
        record = self._context.records.record(ATTACHMENTS, environment.name)
        stamps = self._credentials.stamps(environment.name, self._site)
        bound = self._context.bindings().policy(environment.name).stored.bound
        release = environment.release
        return Wanted(
            requires=release.target(self._site).requires if release else {},
            inherited=self._inherited(environment),
            moved=self._moved(environment),
            actor=record.actor if record else "",
            credentials=stamps,
            bindings={name: bound[name] for name in stamps if name in bound},
            release=environment.release_id,
            changed_within_ms=changed_within_ms,
            failed_within_ms=failed_within_ms,
        )

    def _inherited(self, environment: AttachedEnvironment) -> tuple[str, ...]:
        deployed = environment.release.versions if environment.release else ()
        own = inherited_processes.of(self._context.records, self._site, environment.name, deployed)
        return tuple(dict.fromkeys((*own, *self._moved(environment))))

    def _moved(self, environment: AttachedEnvironment) -> dict[str, int]:
        """Return the moved triggers that the release switches on at this site."""
        moved = inherited_processes.moved(self._context.records, self._site, environment.name)
        desired = environment.release.target(self._site).processes if environment.release else {}
        return {
            name: at_ms
            for name, at_ms in moved.items()
            if name in desired and desired[name].trigger_on
        }

    async def _send_credentials(
        self,
        environment: AttachedEnvironment,
        status: EnvironmentStatus,
        stamps: Mapping[str, CredentialStamp],
        previous: Mapping[tuple[str, str], _Attempt],
    ) -> dict[str, Problem]:
        problems = {}
        # A site with processes had the value before, or an operator has chosen to overwrite it.
        is_starting = not status.processes and "pending" in status.credentials.values()
        state = self._context.state()
        outdated = site_holds.outdated_stamps(state, environment.name) if is_starting else set()
        for name, stamp in stamps.items():
            if status.credentials.get(name) != "pending":
                continue
            if (name, stamp.stamp) in outdated:
                message = site_holds.outdated_message(environment.name, name)
                problems[name] = Problem(code=_OUTDATED, message=message, is_temporary=True)
            else:
                key, send = (environment.name, name), partial(self._deliver, environment.name, name)
                if problem := await self._attempt(key, stamp, previous.get(key), send):
                    problems[name] = problem
        return problems

    async def _deliver(self, environment: str, name: str) -> ChangeReply:
        request = await self._credentials.request(environment, self._site, name)
        return await self._context.calls.call(self._site, deployment.DELIVER_CREDENTIAL, request)

    async def _send_release(
        self,
        environment: AttachedEnvironment,
        release: Release | None,
        status: EnvironmentStatus,
        seen: Observation,
        previous: Mapping[tuple[str, str], _Attempt],
    ) -> None:
        """Deploy the release if the site lacks it and its stage has started, and fill in `seen`."""
        seen.state = "refused" if status.refusal else "pending"
        seen.is_held = bool(status.held)
        if release is None or status.refusal:
            return
        if release.target(self._site).matches(status):
            seen.state, seen.failures = "deployed", status.failures
            return
        rollout = environment.current_rollout()
        if not rollout or environment.release is not release or not environment.reaches(self._site):
            return
        # Under older rules, a site would start a moved trigger instead of holding it.
        if status.abilities.rules < OLDEST_LIVE_RULES:
            seen.problem = site_abilities.NOT_FINALIZED
            return

        # One process that the site cannot run must not keep the others' changes from it.
        obstacles = await release.obstacles(self._site, status, self._context.config.limits)
        if obstacles:
            release = await releases.keeping(self._context, release, obstacles, status)
            if release.target(self._site).matches(status):
                message = f"all other changes are deployed, but {'; '.join(obstacles.values())}"
                seen.state, seen.failures = "refused", status.failures
                seen.problem = Problem(
                    code="process_unsupported", message=message[: deployment.PROBLEM_LENGTH_MAX]
                )
                return

        async def send() -> ChangeReply:
            request = await release.request(
                self._site, releases.author(self._context, environment.name)
            )
            calls, state = self._context.calls, self._context.state()
            deploy = partial(calls.call, self._site, deployment.DEPLOY, within_s=_DEPLOY_S)
            desired = release.target(self._site).processes
            pauses = new_processes.needed(state, environment.name, desired, status.processes)
            return await new_processes.deploy_paused(
                calls, self._site, request, list(pauses), deploy
            )

        # A process must not start before its credentials have arrived.
        seen.problem = next(iter(seen.credential_problems.values()), None)
        if seen.problem is None:
            key, inputs = (
                (environment.name, ""),
                (release.id, status.policy, rollout.resumes, obstacles),
            )
            seen.problem = await self._attempt(key, inputs, previous.get(key), send)
        if seen.problem is not None and not seen.problem.is_temporary:
            seen.state = "refused"

    async def _attempt(
        self,
        key: tuple[str, str],
        inputs: object,
        last: _Attempt | None,
        send: Callable[[], Awaitable[ChangeReply]],
    ) -> Problem | None:
        """Send a change unless it is too early to retry it, and return why it is still missing."""
        if last is not None and last.inputs != inputs:
            last = None
        if last is not None and time.monotonic() < last.retry_at_s:
            self._attempts[key] = last
            return last.problem or _MISMATCH
        try:
            problem = (await send()).problem
        except MoleculeError as error:
            problem = site_policy.to_problem(error)
        self._has_changed |= problem is None
        is_refused = problem is not None and not problem.is_temporary
        delay_s = _RETRY_REFUSED_FIRST_S if is_refused else _RETRY_FIRST_S
        delay_s = min(max(delay_s, 2 * last.delay_s if last else 0), _RETRY_MAX_S)
        if problem is not None and problem.code == ApprovalRequired.code:
            delay_s = float("inf")  # A retry would repeat a request that the site has rejected.
        self._attempts[key] = _Attempt(inputs, problem, delay_s, time.monotonic() + delay_s)
        return problem
