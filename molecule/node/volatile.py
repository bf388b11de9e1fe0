"""Run volatile executions on this node's workers, within a concurrency limit and under a lease.

Admission, placement and retries are handled by `dispatcher.py`.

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
from molecule.model.execution import ExecutionState
from molecule.node.clock import boottime_us
from molecule.node.peers import SayMore
from molecule.node.worker_links import OnMore
from molecule.wire.v1 import worker_pb2 as w

_NOT_BEGUN = (NotFound.code, Unavailable.code, NoLeader.code)


class Link(Protocol):
    """The stream to one worker."""

    async def ask(self, request: w.WorkerRequest, on_more: OnMore, /) -> w.WorkerReply:
        """Send a request and return the final reply.

        Raises `Unavailable` if the worker dies first.
        """
        ...


class Links(Protocol):
    """The streams to this node's workers."""

    def ready(self) -> Link | None:
        """Return the least busy worker that accepts requests now, or None."""
        ...

    async def opened(self) -> Link:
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
        self._is_ending = False
        self._is_idle = asyncio.Event()
        self._is_idle.set()

    async def run(
        self, order: w.RunVolatile, say_more: SayMore, *, at_once: bool
    ) -> w.VolatileSaid:
        """Run the execution and return its result.

        With `at_once`, fail instead of waiting for a worker to start. Raises `Overloaded`,
        `Draining`, `NoLeader` or `Unavailable` if the execution did not start.
        """
        with self._place():
            try:
                async with asyncio.timeout(self._within_s(order)):
                    said = await self._on(await self._link(at_once=at_once), order, say_more)
            except TimeoutError:
                message = "the execution took longer than its time-out"
                state = ExecutionState.FAILED.value
                said = w.VolatileSaid(state=state, error_code="timeout", error=message)
        said.node = self._node
        return said

    async def dry_run(self, order: w.DryRun, *, within_ms: int) -> w.WorkerReply:
        """Run a dry run under the limits of volatile executions, and return the worker's reply.

        Raises the same errors as `run`, and also `Unavailable` if the worker exits. A dry run sends
        no effects, so it can be retried in that case too.
        """
        with self._place():
            try:
                async with asyncio.timeout(within_ms / 1_000):
                    link = await self._link(at_once=False)
                    return await link.ask(w.WorkerRequest(dry_run=order), lambda _: None)
            except TimeoutError:
                message = f"the dry run did not finish within the caller's wait of {within_ms} ms"
                raise DeadlineExceeded(message) from None

    @contextmanager
    def _place(self) -> Iterator[None]:
        self._check()
        self.running += 1
        self._is_idle.clear()
        try:
            yield
        finally:
            self.running -= 1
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

    async def emptied(self) -> None:
        """Reject new executions for shutdown, and wait until the running ones have finished."""
        # The leader's drain notification may arrive after the shutdown has started.
        self._is_ending = True
        await self._is_idle.wait()

    def _check(self) -> None:
        self.check_lease()
        if self._is_ending or self._is_draining():
            raise Draining(f"node {self._node} is draining")
        limit = self._limits.volatile_executions_max
        if self.running >= limit:
            raise Overloaded(
                f"node {self._node} is already running {limit} volatile executions "
                "(limit: volatile_executions_max)",
                limit="volatile_executions_max",
            )

    def _within_s(self, order: w.RunVolatile) -> float:
        # The engine enforces the deadline itself. This timeout only catches a stuck worker.
        return (order.deadline_in_ms + self._limits.volatile_grace_ms) / 1_000

    async def _link(self, *, at_once: bool) -> Link:
        link = self._links.ready()
        if link is not None:
            return link
        self._want_worker()
        if at_once:
            raise Unavailable(f"no worker of node {self._node} is ready")
        return await self._links.opened()

    async def _on(self, link: Link, order: w.RunVolatile, say_more: SayMore) -> w.VolatileSaid:
        request = w.WorkerRequest(volatile=order)
        try:
            reply = await link.ask(request, lambda more: say_more(more.volatile))
        except Unavailable as ended:
            return w.VolatileSaid(lost=ended.message)
        if reply.code in _NOT_BEGUN:
            raise Unavailable(
                f"the process definition cannot be loaded on this node right now: {reply.message}"
            )
        if reply.code:
            state = ExecutionState.FAILED.value
            return w.VolatileSaid(state=state, error_code=reply.code, error=reply.message)
        return reply.volatile


def strongest(refusals: list[MoleculeError]) -> MoleculeError:
    """Return the error that best tells the caller what to do next."""
    order = (Overloaded, NoLeader, Draining)
    for kind in order:
        for refusal in refusals:
            if isinstance(refusal, kind):
                return refusal
    return refusals[0] if refusals else Unavailable("no node can run the execution right now")
