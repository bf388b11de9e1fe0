"""Run volatile executions on this node's workers, within a concurrency limit and under a lease.

Admission, placement and retries are handled by `volatile_submissions.py`.

Invariant: an error raised by this module means that the execution did not start.
"""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Protocol

from molecule.config import Limits
from molecule.model.errors import (
    DeadlineExceeded,
    Draining,
    MoleculeError,
    NoLeader,
    NotFound,
    Overloaded,
    Unavailable,
)
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.clocks.cluster_clock import boottime_us
from molecule.node.workers.streams import OnMore
from molecule.wire.v1 import worker_pb2 as w

OnVolatileReply = Callable[[w.VolatileSaid], None]
"""A callback that receives a worker's replies about a volatile execution."""

_NOT_STARTED_CODES = (NotFound.code, Unavailable.code, NoLeader.code)


class Link(Protocol):
    """The stream to one worker."""

    async def request(self, request: w.WorkerRequest, on_partial: OnMore, /) -> w.WorkerReply:
        """Send a request and return the final reply.

        Raises `Unavailable` if the worker dies first.
        """
        ...


class Links(Protocol):
    """The streams to this node's workers."""

    def least_busy(self) -> Link | None:
        """Return the least busy worker that accepts requests now, or None."""
        ...

    async def wait_for_worker(self) -> Link:
        """Wait until a worker accepts requests, and return its stream."""
        ...


class VolatileHost:
    """Runs volatile executions on this node, for local callers and for other nodes."""

    def __init__(
        self,
        *,
        node: str,
        links: Links,
        lease_until_us: Callable[[], int],
        is_draining: Callable[[], bool],
        want_worker: Callable[[], None],
        limits: Limits,
    ) -> None:
        self._node = node
        self._links = links
        self._lease_until_us = lease_until_us
        self._is_draining = is_draining
        self._want_worker = want_worker
        self._limits = limits
        self.running = 0
        self._is_stopping = False
        self._is_idle = asyncio.Event()
        self._is_idle.set()

    async def run(
        self, order: w.RunVolatile, on_reply: OnVolatileReply, *, at_once: bool
    ) -> w.VolatileSaid:
        """Run the execution and return its result.

        With `at_once`, fail instead of waiting for a worker to start. Raises `Overloaded`,
        `Draining`, `NoLeader` or `Unavailable` if the execution did not start.
        """
        with self._occupy_slot():
            try:
                async with asyncio.timeout(self._timeout_s(order)):
                    result = await self._run_on_worker(
                        await self._acquire_link(at_once=at_once), order, on_reply
                    )
            except TimeoutError:
                message = "the execution took longer than its time-out"
                state = ExecutionState.FAILED.value
                result = w.VolatileSaid(state=state, error_code="timeout", error=message)
        result.node = self._node
        return result

    async def dry_run(self, order: w.DryRun, *, within_ms: int) -> w.WorkerReply:
        """Run a dry run under the limits of volatile executions, and return the worker's reply.

        Raises the same errors as `run`, and also `Unavailable` if the worker exits. A dry run sends
        no effects, so it can be retried in that case too.
        """
        with self._occupy_slot():
            try:
                async with asyncio.timeout(within_ms / 1_000):
                    link = await self._acquire_link(at_once=False)
                    return await link.request(w.WorkerRequest(dry_run=order), lambda _: None)
            except TimeoutError:
                message = f"the dry run did not finish within the caller's wait of {within_ms} ms"
                raise DeadlineExceeded(message) from None

    async def run_group(self, request: w.WorkerRequest) -> w.WorkerReply:
        """Run several requests together. Raises the same errors as `dry_run`."""
        with self._occupy_slot(len(request.shared.requests)):
            link = await self._acquire_link(at_once=True)
            try:
                async with asyncio.timeout(self._limits.speculative_run_ms_max / 1_000):
                    return await link.request(request, lambda _: None)
            except TimeoutError:
                return w.WorkerReply()

    @contextmanager
    def _occupy_slot(self, count: int = 1) -> Iterator[None]:
        self._check_can_start(count)
        self.running += count
        self._is_idle.clear()
        try:
            yield
        finally:
            self.running -= count
            if not self.running:
                self._is_idle.set()

    def check_lease(self) -> None:
        """Raise `NoLeader` if this node's lease has expired, because it may be partitioned.

        A partitioned node could otherwise run or forward a process that has since been replaced or
        paused.
        """
        if self._lease_until_us() <= boottime_us():
            raise NoLeader(
                f"the lease of node {self._node} has expired: it has had no contact with a "
                "leader that has a majority"
            )

    async def drain(self) -> None:
        """Reject new executions for shutdown, and wait until the running ones have finished."""
        # The leader's drain notification may arrive after the shutdown has started.
        self._is_stopping = True
        await self._is_idle.wait()

    def _check_can_start(self, count: int) -> None:
        self.check_lease()
        if self._is_stopping or self._is_draining():
            raise Draining(f"node {self._node} is draining")
        limit = self._limits.volatile_executions_max
        if self.running + count > limit:
            raise Overloaded(
                f"node {self._node} is already running {limit} volatile executions "
                "(limit: volatile_executions_max)",
                limit="volatile_executions_max",
            )

    def _timeout_s(self, order: w.RunVolatile) -> float:
        # The engine enforces the deadline itself. This timeout only catches a stuck worker.
        return (order.deadline_in_ms + self._limits.volatile_grace_ms) / 1_000

    async def _acquire_link(self, *, at_once: bool) -> Link:
        link = self._links.least_busy()
        if link is not None:
            return link
        self._want_worker()
        if at_once:
            raise Unavailable(f"no worker of node {self._node} is ready; try again")
        return await self._links.wait_for_worker()

    async def _run_on_worker(
        self, link: Link, order: w.RunVolatile, on_reply: OnVolatileReply
    ) -> w.VolatileSaid:
        request = w.WorkerRequest(volatile=order)
        try:
            reply = await link.request(request, lambda more: on_reply(more.volatile))
        except Unavailable as error:
            return w.VolatileSaid(lost=error.message)
        if reply.code in _NOT_STARTED_CODES:
            raise Unavailable(
                f"the process definition cannot be loaded on this node right now: {reply.message}"
            )
        if reply.code:
            state = ExecutionState.FAILED.value
            return w.VolatileSaid(state=state, error_code=reply.code, error=reply.message)
        return reply.volatile


def most_actionable_error(errors: list[MoleculeError]) -> MoleculeError:
    """Return the error that best tells the caller what to do next."""
    priority = (Overloaded, NoLeader, Draining)
    for kind in priority:
        for error in errors:
            if isinstance(error, kind):
                return error
    return errors[0] if errors else Unavailable("no node can run the execution right now")
