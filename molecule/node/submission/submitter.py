"""Validate submissions and commit them to the log as new executions.

Each submission is checked and given its keys, and many are proposed in one entry. A caller receives
an execution ID only after the entry has committed. If the outcome is unknown, the caller gets an
error and can retry with the same idempotency key.
"""

import asyncio
import contextlib
import hashlib
import secrets
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import replace

from molecule.access.policy import Actor, ActorKind
from molecule.cluster.rules.executions import event_reruns
from molecule.cluster.rules.scheduling import maintenance_mode, quotas, speculation
from molecule.cluster.state.cluster_state import ClusterState, Deployment, Version
from molecule.cluster.state.command_outcome import Rejected
from molecule.cluster.state.entry_changes import EntryResult
from molecule.cluster.state.records.listener import Listener
from molecule.config import Limits
from molecule.model.codec import payload
from molecule.model.errors import (
    Conflict,
    Forbidden,
    InvalidInput,
    LimitExceeded,
    MoleculeError,
    NotFound,
    Overloaded,
    StorageFull,
    Unavailable,
)
from molecule.model.naming import execution_ids
from molecule.model.naming.ids import NodeId, ProcessName, VersionId
from molecule.model.runtime import overload_error
from molecule.model.runtime.scheduling_reasons import GROUP_ABANDONED
from molecule.model.runtime.shared_requests import PAUSE_MS
from molecule.model.runtime.versions import version_traits
from molecule.node.access import promotion_rules
from molecule.node.access.records import site_attachment_records
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.node.submission import large_inputs, listener_requests, listener_responses
from molecule.node.submission.queueing_detector import is_saturated
from molecule.node.submission.results import NOT_RUN, Speculation, SubmissionResult, command_result
from molecule.rpc import large_payloads
from molecule.scheduler import placement_hint
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import worker_pb2 as w

AskWorker = Callable[[w.WorkerRequest], Awaitable[w.WorkerReply]]
Speculate = Callable[[c.SubmitExecution, Version, int, Listener | None], Awaitable[Speculation]]
"""Runs a submission before its commit if possible, given the caller's wait in milliseconds."""

SpeculateGroup = Callable[
    [Sequence[c.SubmitExecution], Version, Listener], Awaitable[list[Speculation]]
]
Group = Sequence[tuple[Actor, d.SubmitRequest]]
"""Authorized requests to one listener, each with one small submission."""

_YIELD_EVERY = 100
"""The number of submissions converted to commands before yielding to the event loop."""


def new_execution_id(now_ms: int) -> str:
    """Return a new execution ID that sorts by submission time and has 50 random bits."""
    return execution_ids.make_id(now_ms, secrets.randbits(execution_ids.UNIQUE_BITS))


def find_deployment(
    state: ClusterState, process: ProcessName, environment: str, *, or_deleted: bool = False
) -> Deployment:
    """Return the deployment of `process`. `environment` may be empty if there is only one.

    A deleted deployment is returned only with `or_deleted`.
    """
    if not environment:
        known = [name for name in state.environments if (name, process) in state.deployments]
        environments = [
            name for name in known if not state.deployments[name, process].is_deleted
        ] or known
        if len(environments) > 1:
            raise Conflict(
                f"process {process} is deployed in {', '.join(sorted(environments))}: specify "
                "the environment"
            )
        environment = environments[0] if environments else ""
    deployment = state.deployments.get((environment, process))
    if deployment is None:
        where = f" in environment {environment}" if environment else ""
        raise NotFound(
            f"process {process} is not deployed{where}: apply it first (a process with "
            "trigger `called` is part of the processes that call it; submit one of those)"
        )
    if deployment.is_deleted and not or_deleted:
        raise _deleted_error(deployment)
    return deployment


def _deleted_error(deployment: Deployment) -> MoleculeError:
    return rejections.rejection_error(Rejected("process_deleted"), process=deployment.process)


def body_digest(environment: str, process: str, content: bytes, fingerprint: str = "") -> str:
    """Return the digest of a submission. Reusing a key with another digest is a conflict.

    The digest excludes the process version, so a retry after a deployment is the same submission.
    So is a retry with its fields in another order. A `fingerprint` stands for the content.
    """
    digest = hashlib.sha256(f"{environment}\0{process}\0\0".encode())
    digest.update(fingerprint.encode() or payload.canonical(content))
    return digest.hexdigest()


class Submitter:
    """Admits submissions from the gateway service and the other entry points of this node."""

    def __init__(
        self,
        *,
        node: str,
        state: Callable[[], ClusterState],
        forwarder: Forwarder,
        payloads: PayloadStore,
        ask_worker: AskWorker,
        limits: Limits,
        check_disk: Callable[..., None] = lambda **_: None,
        speculate: Speculate | None = None,
        speculate_group: SpeculateGroup | None = None,
    ) -> None:
        self._speculate, self._speculate_group = speculate, speculate_group
        self._uncommitted = 0
        self._unshared_until_ms: dict[tuple[str, str], int] = {}
        self._reserved: Counter[NodeId] = Counter()
        """The uncommitted placement hints. Concurrent callers would otherwise all pick one node."""
        self._check_disk = check_disk
        self._node = NodeId(node)
        self._state = state
        self._forwarder = forwarder
        self._payloads = payloads
        self._ask_worker = ask_worker
        self._limits = limits

    async def submit(
        self, actor: Actor, request: d.SubmitRequest, *, within_s: float
    ) -> tuple[list[SubmissionResult], int]:
        """Accept or reject each submission, and return the results in order with a log index.

        The accepted executions are visible from that index on. An error that applies to all
        submissions is raised.
        """
        with self._submitting(1) as hinted:
            return await self._submit(actor, request, hinted, within_s=within_s)

    async def submit_group(
        self, group: Group, *, within_s: float
    ) -> tuple[list[SubmissionResult | None], int]:
        """Accept a group with one log entry, and return the results with its index.

        A request without a result was not proposed. It must be submitted alone, which also finds
        the reason to refuse it. An error applies to the whole group.
        """
        with self._submitting(len(group)) as hinted:
            try:
                runs, keys = await self._group_commands(group, hinted)
            except MoleculeError:
                return [None] * len(group), 0
            if not (commands := [run.command for run in runs if run.command is not None]):
                return [None] * len(group), 0
            done = await self._forwarder.propose_with_retry(commands, within_s=within_s)
        outcomes, results = iter(done.outcomes), list[SubmissionResult | None]()
        for at, run in enumerate(runs):
            result = run.command and command_result(run.command, next(outcomes), run.response)
            results.append(
                replace(result, idempotency_key=keys[at]) if result and at in keys else result
            )
        return results, done.index

    def entry_applied(self, result: EntryResult) -> None:
        """Give requests their own attempts for a time after their process has abandoned a group."""
        state = self._state()
        for transition in result.changes.transitions:
            is_abandoned = transition.facts.get("reason") == GROUP_ABANDONED
            if is_abandoned and (one := state.executions.get(transition.execution)):
                self._unshared_until_ms[one.environment, one.process] = state.time_ms + PAUSE_MS

    async def _group_commands(
        self, group: Group, hinted: list[NodeId]
    ) -> tuple[list[Speculation], dict[int, str]]:
        """Return the command of each request, and the keys that the listener has derived."""
        state, (actor, first) = self._state(), group[0]
        deployment, version = self.find_deployment(first)
        listener, environment = (
            listener_requests.find_listener(state, first),
            deployment.environment,
        )
        runs, derived_keys = [NOT_RUN] * len(group), dict[int, str]()
        self._check_quota(actor, first, environment)
        is_open = state.runs_here(environment, version.process) and not self._admission_error(
            actor, first, 0
        )
        if listener is None or not is_open:
            return runs, derived_keys
        speculate = (
            self._speculate_group if first.wait_ms and speculation.is_candidate(version) else None
        )
        stamps: Sequence[w.DoorStamp] = [w.DoorStamp()] * len(group)
        if speculate is None:
            inputs = [request.submissions[0].input for _, request in group]
            stamps = await self._stamps(inputs, listener, deployment, version)
        commands: dict[int, c.SubmitExecution] = {}
        for at, ((actor, request), stamp) in enumerate(zip(group, stamps, strict=True)):
            submission = request.submissions[0]
            if stamp.code or len(stamp.input) > self._limits.payload_inline_bytes_max:
                continue
            command = commands[at] = await self._build_command(
                actor, submission, stamp, deployment, version
            )
            if stamp.idempotency_key:
                key = derived_keys[at] = listener_requests.scoped_key(
                    environment, version.process, stamp.idempotency_key
                )
                self._keep_key(command, stamp, version)
            else:
                key = listener_requests.effective_key(
                    state, request, actor, submission.idempotency_key
                )
            self._add_request(command, request, key)
        if speculate is not None:
            return await speculate(list(commands.values()), version, listener), derived_keys
        hint = None
        is_shared = state.time_ms >= self._unshared_until_ms.get((environment, version.process), 0)
        for at, command in commands.items():
            command.shares_attempt = is_shared
            if hint is None:
                runs[at] = Speculation(self._with_hint(command, hinted))
                hint = command.hint if command.HasField("hint") else None
            else:
                # Only the executions of one node can run together. The commit checks each hint.
                command.hint.CopyFrom(hint)
                runs[at] = Speculation(c.Command(version=1, submit_execution=command))
        return runs, derived_keys

    @contextlib.contextmanager
    def _submitting(self, count: int) -> Iterator[list[NodeId]]:
        """Count uncommitted submissions, and release the placement hints that they have got."""
        self._uncommitted += count
        hinted: list[NodeId] = []
        try:
            yield hinted
        finally:
            self._uncommitted -= count
            for node in hinted:
                self._reserved[node] -= 1

    async def _submit(
        self, actor: Actor, request: d.SubmitRequest, hinted: list[NodeId], *, within_s: float
    ) -> tuple[list[SubmissionResult], int]:
        largest_bytes = self.check_sizes(request)
        await large_payloads.wait_turn(largest_bytes)
        blocking_error = self._admission_error(actor, request, largest_bytes)
        deployment, version = self.find_deployment(request, or_deleted=True)
        if deployment.is_deleted:
            # Only repeated idempotency keys get a result, and they need no evaluation.
            blocking_error = _deleted_error(deployment)
            stamps: Sequence[w.DoorStamp] = [w.DoorStamp() for _ in request.submissions]
        elif not self._state().runs_here(deployment.environment, deployment.process):
            blocking_error = site_attachment_records.sites_only_error(
                deployment.environment, deployment.process
            )
            stamps = [w.DoorStamp() for _ in request.submissions]
        else:
            self._check_quota(actor, request, deployment.environment)
            run = NOT_RUN
            if blocking_error is None:
                run = await self._run_first(actor, request, deployment, version)
            if run.command is not None:
                done = await self._forwarder.propose_with_retry([run.command], within_s=within_s)
                return [command_result(run.command, done.outcomes[0], run.response)], done.index
            stamps = run.stamps or await self._evaluate_keys(request, deployment, version)
        commands: list[c.Command | None] = []
        answers: list[SubmissionResult] = []
        derived_keys: dict[int, str] = {}
        for position, (submission, stamp) in enumerate(
            zip(request.submissions, stamps, strict=True)
        ):
            # An operator's retry has the input of a request, but is no resend of it.
            if stamp.idempotency_key and not submission.origin:
                derived_keys[position] = listener_requests.scoped_key(
                    deployment.environment, version.process, stamp.idempotency_key
                )
            key = derived_keys.get(position) or listener_requests.effective_key(
                self._state(), request, actor, submission.idempotency_key
            )
            # A known key keeps its original result, even if the current version would reject the
            # input.
            error = blocking_error
            if stamp.code:
                error = InvalidInput(stamp.message, **stamp.refused_field)
            if error is not None and key not in self._state().keys:
                commands.append(None)
                answers.append(SubmissionResult(refusal=error))
                continue
            submit_command = await self._build_command(
                actor, submission, stamp, deployment, version, is_repeat=error is not None
            )
            self._add_request(submit_command, request, key)
            if position in derived_keys:
                self._keep_key(submit_command, stamp, version)
            commands.append(self._with_hint(submit_command, hinted))
            answers.append(SubmissionResult())
            if position % _YIELD_EVERY == _YIELD_EVERY - 1:
                await asyncio.sleep(0)
        proposed = [command for command in commands if command is not None]
        if not proposed:
            if blocking_error is not None and all(
                answer.refusal is blocking_error for answer in answers
            ):
                raise blocking_error
            return answers, 0
        index, results = await self._commit_in_batches(proposed, within_s=within_s)
        remaining = iter(results)
        for position, command in enumerate(commands):
            if command is not None:
                derived_key = derived_keys.get(position, "")
                result = next(remaining)
                answers[position] = (
                    replace(result, idempotency_key=derived_key) if derived_key else result
                )
        return answers, index

    def _keep_key(self, command: c.SubmitExecution, stamp: w.DoorStamp, version: Version) -> None:
        """Set how long a listener's `dedup` key lasts, and what a resend does after a failure."""
        has_writes = not (version.is_pure or version_traits.ONLY_READS in version.traits)
        if has_writes:
            command.rerun_failed_before_ms = event_reruns.ONLY_TRACKED
            command.reruns_at_once = stamp.reruns_at_once
        if stamp.key_kept_ms:
            command.key_kept_ms = stamp.key_kept_ms
            # Otherwise, resending a request that failed would do nothing for all that time.
            command.rerun_failed_before_ms = wall_ms()

    def _add_request(self, command: c.SubmitExecution, request: d.SubmitRequest, key: str) -> None:
        command.trace, command.idempotency_key = request.credentials.trace, key
        command.has_waiting_caller = request.wait_ms > 0

    async def _run_first(
        self, actor: Actor, request: d.SubmitRequest, deployment: Deployment, version: Version
    ) -> Speculation:
        """Run a single new submission whose caller waits, and return it with its result."""
        if self._speculate is None or not request.wait_ms or not speculation.is_candidate(version):
            return NOT_RUN
        state, submission = self._state(), request.submissions[0]
        is_large = len(submission.input) > self._limits.payload_inline_bytes_max
        if len(request.submissions) > 1 or is_large or submission.origin or submission.begins_at:
            return NOT_RUN
        listener = listener_requests.find_listener(state, request)
        if listener is not None and listener.checked and not submission.content:
            return NOT_RUN  # The body's digest would depend on the converted input.
        key = listener_requests.effective_key(state, request, actor, submission.idempotency_key)
        if key in state.keys:
            return NOT_RUN
        command = await self._build_command(actor, submission, w.DoorStamp(), deployment, version)
        self._add_request(command, request, key)
        return await self._speculate(command, version, request.wait_ms, listener)

    def _with_hint(self, submission: c.SubmitExecution, hinted: list[NodeId]) -> c.Command:
        """Return the command, with a placement hint if a node can start the execution now."""
        chosen = placement_hint.choose(
            self._state(), submission, reserved=self._reserved, near=self._node
        )
        if chosen is not None:
            submission.hint.CopyFrom(chosen)
            hinted.append(NodeId(chosen.node))
            self._reserved[hinted[-1]] += 1
        return c.Command(version=1, submit_execution=submission)

    async def authenticate_caller(self, request: d.ActRequest) -> None:
        """Verify the credentials sent to a listener that uses `hmac` or `basic` authentication."""
        await listener_requests.authenticate_caller(self._state(), request, self._ask_worker)

    async def shape_response(
        self, version: Version, environment: str, result: d.SubmitResult, built: c.HttpAnswer | None
    ) -> None:
        """Replace a result with the response that the version's listener declares."""
        await listener_responses.shape(version, environment, result, built, self._ask_worker)

    async def prepare_command(self, actor: Actor, request: d.SubmitRequest) -> c.SubmitExecution:
        """Validate a request with a single submission and return its command, uncommitted."""
        largest_bytes = self.check_sizes(request)
        if request.submissions[0].idempotency_key not in self._state().keys:
            self._check_disk_space(actor, largest_bytes)
        # The state machine decides whether a running execution may still start a deleted process.
        is_dispatch = actor.kind is ActorKind.EXECUTION
        deployment, version = self.find_deployment(request, or_deleted=is_dispatch)
        (stamp,) = await self._evaluate_keys(request, deployment, version)
        if stamp.code:
            raise InvalidInput(stamp.message)
        return await self._build_command(actor, request.submissions[0], stamp, deployment, version)

    async def commit(self, submission: c.SubmitExecution, *, within_s: float) -> SubmissionResult:
        """Commit a submission built from stored data, to which the size limits do not apply."""
        has_documents = submission.input.WhichOneof("body") == "stored"
        self._check_disk(has_documents=has_documents, entry_point=submission.actor.kind)
        command = c.Command(version=1, submit_execution=submission)
        _, (result,) = await self._commit_in_batches([command], within_s=within_s)
        return result

    async def _commit_in_batches(
        self, commands: Sequence[c.Command], *, within_s: float
    ) -> tuple[int, list[SubmissionResult]]:
        """Commit the commands in order, in entries small enough to apply quickly.

        Raises if the first entry fails. If a later entry fails, its submissions and all remaining
        ones get that error. No further entry is proposed after an `Overloaded` rejection, because
        its submissions could overtake the rejected one within their concurrency key.
        """
        loop = asyncio.get_running_loop()
        end_s = loop.time() + within_s
        index = 0
        results: list[SubmissionResult] = []
        size = self._limits.entry_commands_gathered_max
        for start in range(0, len(commands), size):
            part = commands[start : start + size]
            try:
                result = await self._forwarder.propose_with_retry(
                    part, within_s=end_s - loop.time()
                )
            except MoleculeError as error:
                if not results:
                    raise
                results.extend(SubmissionResult(refusal=error) for _ in commands[start:])
                break
            index = result.index
            results.extend(
                command_result(command, outcome)
                for command, outcome in zip(part, result.outcomes, strict=True)
            )
            full = next(
                (item.refusal for item in results if isinstance(item.refusal, Overloaded)), None
            )
            if full is not None:
                results.extend(SubmissionResult(refusal=full) for _ in commands[start + size :])
                break
        return index, results

    def check_sizes(self, request: d.SubmitRequest) -> int:
        """Return the size of the largest input.

        Raises if the batch is empty, lacks an idempotency key or exceeds a size limit. The limit on
        request bodies does not apply to a retry or redrive, whose input the cluster has stored.
        """
        limits, submissions, largest_bytes = self._limits, request.submissions, 0
        if not submissions:
            raise InvalidInput("there is nothing to submit")
        if len(submissions) > limits.submissions_per_batch_max:
            raise LimitExceeded(
                limit="submissions_per_batch_max",
                allowed=limits.submissions_per_batch_max,
                asked=len(submissions),
            )
        for submission in submissions:
            # Each access to a protobuf field copies it.
            key, size_bytes = submission.idempotency_key, len(submission.input)
            largest_bytes = max(largest_bytes, size_bytes)
            if not key:
                raise InvalidInput("a submission needs an idempotency key")
            if len(key) > limits.idempotency_key_length_max:
                raise LimitExceeded(
                    limit="idempotency_key_length_max",
                    allowed=limits.idempotency_key_length_max,
                    asked=len(key),
                )
            is_stored = request.retry_of or submission.begins_at
            if size_bytes > limits.submission_body_bytes_max and not is_stored:
                raise LimitExceeded(
                    limit="submission_body_bytes_max",
                    allowed=limits.submission_body_bytes_max,
                    asked=size_bytes,
                )
        return largest_bytes

    def _admission_error(
        self, actor: Actor, request: d.SubmitRequest, largest_bytes: int
    ) -> MoleculeError | None:
        """Return the error that currently blocks new submissions, or None.

        The error is raised instead if no submission in the request can repeat an earlier one. A
        known idempotency key must always get its original result; otherwise a caller that lost the
        response would wrongly conclude that nothing was accepted.
        """
        state = self._state()
        closed = maintenance_mode.rejection(state)
        blocking_error = (
            rejections.rejection_error(closed)
            if closed
            else listener_requests.paused_error(state, request)
        )
        if blocking_error is None:
            try:
                self._check_disk_space(actor, largest_bytes)
            except StorageFull as full:
                blocking_error = full
        if blocking_error is None and request.is_over_limit:
            allowed = self._limits.submissions_in_flight_max
            if is_saturated(state, uncommitted=self._uncommitted, in_flight_max=allowed):
                blocking_error = overload_error.error(allowed)
        if blocking_error is None or self._may_repeat(actor, request):
            return blocking_error
        raise blocking_error

    def _may_repeat(self, actor: Actor, request: d.SubmitRequest) -> bool:
        """Return whether a submission in the request may have a known idempotency key."""
        state = self._state()
        return listener_requests.derives_keys(state, request) or any(
            listener_requests.known_keys(state, request, actor)
        )

    def _check_quota(self, actor: Actor, request: d.SubmitRequest, environment: str) -> None:
        """Refuse a request over quota before its input reaches the log or the document store."""
        state = self._state()
        rejection = quotas.rejection(state, environment, time_ms=max(wall_ms(), state.time_ms))
        if rejection is not None and not self._may_repeat(actor, request):
            raise rejections.rejection_error(rejection, environment=environment)

    def _check_disk_space(self, actor: Actor, largest_bytes: int) -> None:
        """Reject the batch if disk space is too low for its largest submission."""
        has_documents = largest_bytes > self._limits.payload_inline_bytes_max
        self._check_disk(has_documents=has_documents, entry_point=actor.kind.value)

    def find_deployment(
        self, request: d.SubmitRequest, *, or_deleted: bool = False
    ) -> tuple[Deployment, Version]:
        """Return the deployment and version for `request`, or raise `NotFound`."""
        state = self._state()
        process = ProcessName(request.process)
        deployment = find_deployment(state, process, request.environment, or_deleted=or_deleted)
        version_id = VersionId(request.version) if request.version else deployment.version
        version = state.versions.get((process, version_id))
        if version is None:
            raise NotFound(f"process {process} has no version {version_id}")
        environment = deployment.environment
        if version_id != deployment.version and not promotion_rules.is_cleared(
            state, environment, process, version_id
        ):
            raise Forbidden(
                f"version {version_id} of {process} has not met the promotion rule of "
                f"{environment}: promote it first, or use the active version"
            )
        return deployment, version

    async def _evaluate_keys(
        self, request: d.SubmitRequest, deployment: Deployment, version: Version
    ) -> Sequence[w.DoorStamp]:
        """Have a worker evaluate the concurrency and business keys, off this event loop."""
        if request.submissions[0].begins_at:
            # The execution starts in the middle of its process, so its keys are supplied, not
            # derived from the input.
            return [
                w.DoorStamp(concurrency_key=item.concurrency_key, track=item.track)
                for item in request.submissions
            ]
        listener = listener_requests.find_listener(self._state(), request)
        inputs = [submission.input for submission in request.submissions]
        return await self._stamps(inputs, listener, deployment, version)

    async def _stamps(
        self,
        inputs: Sequence[bytes],
        listener: Listener | None,
        deployment: Deployment,
        version: Version,
    ) -> Sequence[w.DoorStamp]:
        is_checked = listener is not None and listener.checked
        if not version.keyed and not version.tracked and not is_checked:
            return [w.DoorStamp()] * len(inputs)
        evaluation = w.EvaluateDoor(
            version=version.id,
            process=version.process,
            environment=deployment.environment,
            inputs=inputs,
            is_listener_request=is_checked,
        )
        reply = await self._ask_worker(w.WorkerRequest(door=evaluation))
        if reply.code in (NotFound.code, Unavailable.code):
            raise Unavailable(f"this node cannot load the process at the moment: {reply.message}")
        if reply.code:
            raise InvalidInput(reply.message)
        return reply.stamps

    async def _build_command(
        self,
        actor: Actor,
        submission: d.Submission,
        stamp: w.DoorStamp,
        deployment: Deployment,
        version: Version,
        *,
        is_repeat: bool = False,
    ) -> c.SubmitExecution:
        """Build the command for one submission.

        If `is_repeat` is true, the command only retrieves the original result, so it omits the
        input. It is also marked as expired, so that it cannot start if its key has just left the
        dedup window.
        """
        content = stamp.input or submission.input
        compared = (stamp.ignores_body and stamp.idempotency_key) or submission.content
        hashed = (deployment.environment, version.process, content, compared)
        is_large = len(compared or content) >= large_payloads.LARGE_BYTES
        digest = await asyncio.to_thread(body_digest, *hashed) if is_large else body_digest(*hashed)
        execution = new_execution_id(wall_ms())
        stored = None if is_repeat else await self._payloads.payload(content, execution=execution)
        if stored is not None and actor.kind is ActorKind.EXECUTION:
            stored.refers_to.extend(large_inputs.references(content))
        elif stored is not None and submission.origin:
            stored.refers_to.extend(large_inputs.retained_references(self._state(), content))
        return c.SubmitExecution(
            execution=execution,
            idempotency_key=submission.idempotency_key,
            body_digest=digest,
            environment=deployment.environment,
            process=version.process,
            version=version.id,
            input=stored,
            concurrency_key=stamp.concurrency_key,
            event_version=stamp.event_version,
            event_record=stamp.event_record,
            track=stamp.track,
            file=submission.file,
            actor=protobuf_conversion.actor_to_wire(actor),
            token_owner=actor.owner.subject if actor.owner else "",
            priority=submission.priority or version.priority,
            origin=submission.origin,
            begins_at=submission.begins_at,
            expires_in_ms=submission.expires_in_ms,
            expires_at_ms=1 if is_repeat else submission.expires_at_ms,
            came_at_ms=submission.came_at_ms,
            repair=submission.repair if submission.HasField("repair") else None,
            resume=submission.resume if submission.HasField("resume") else None,
        )
