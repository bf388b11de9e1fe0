"""Gather what is known about a failure, and pass it to the pure derivation of its next step.

Invariant: missing details make the next step more general, and never fail the read.
"""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

import orjson

from molecule.cluster.rules.executions import dead_letter_resolution
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.encoding import dead_letter_origin
from molecule.model.errors import MoleculeError
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.model.responses.next_steps import NextStep
from molecule.model.runtime import document_samples
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.failures import error_details, failed_steps
from molecule.model.runtime.failures.error_details import Details
from molecule.node.documents.dead_letter_reader import DeadLetterReader
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.operation_handlers import View
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.scheduler.explanations import next_steps
from molecule.scheduler.explanations.next_steps import FailedStep
from molecule.storage.row_types import DeadLetterQuery, DeadLetterRow
from molecule.storage.state_store import StateStore

_Connections = Mapping[str, tuple[str, Sequence[str]]]
"""The connection and its secret references, by step."""

_DESCRIBE_S: Final = 2.0
_CACHED_MAX: Final = 256
_DEAD_LETTERS_SCANNED: Final = 20
_COUNTS_DEAD_LETTERS: Final = ("max_failed", "dead_letters")


class NextSteps:
    """Finds the next step for executions and dead letters. `sources` is None without workers."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        store: StateStore,
        payloads: PayloadStore,
        sources: SourceQueries | None,
    ) -> None:
        self._state, self._store, self._payloads, self._sources = state, store, payloads, sources
        self._dead_letters = DeadLetterReader(state, store, payloads)
        self._cache: dict[tuple[str, str], _Connections] = {}

    async def of_execution(
        self, view: View, answers: Sequence[Mapping[str, Any]]
    ) -> NextStep | None:
        """Return the next step for an execution, given its view and the answers of `why`."""
        code, step = view.get("error_code") or "", view.get("step") or ""
        has_failed = view["state"] == ExecutionState.FAILED
        if not has_failed:
            # A request that is being retried, or a compensation that failed.
            current = (
                each["facts"] for each in answers if each["question"] in ("request", "parked")
            )
            facts: Mapping[str, Any] = next(
                (each for each in current if each.get("error_code")), {}
            )
            code, step = facts.get("error_code", ""), facts.get("step", "")
        if view["state"] == ExecutionState.IN_DOUBT and code:
            doubts = (one for one in view["doubts"] if one["step"] == step)
            return next_steps.for_doubt(
                FailedStep(view["environment"], view["process"], step, code),
                has_verify=any(one["verifiable"] for one in doubts),
            )
        is_summary = view.get("dead_letters") and code in ("", *_COUNTS_DEAD_LETTERS)
        if is_summary and (row := await self._open_dead_letter(view.get("part_of") or view["id"])):
            return await self.of_dead_letter(row)
        if not code or view.get("repaired"):
            return None
        details = await self.details(view["id"], step, code) if has_failed else {}
        failure = FailedStep(view["environment"], view["process"], step, code, details)
        return await self._derive(failure, view["version"])

    async def of_dead_letter(self, row: DeadLetterRow) -> NextStep:
        """Return the next step for a dead letter. A large document is not read for its details."""
        details = error_details.of_dead_letter(row.inline or b"", row.error_code)
        step = dead_letter_origin.decode_origin(row.step).failed_at
        failure = FailedStep(row.environment, row.process, step, row.error_code, details)
        is_unread = (row.step, row.error_code) == ("trigger", "bad_record")
        if (
            is_unread
            and row.inline
            and "line" not in (facts := error_details.trigger_facts(row.inline))
        ):
            if "file" in facts:
                return next_steps.for_refused_file(failure, row.execution.rpartition("/")[2])
            return next_steps.for_refused_input(failure)
        return await self._derive(failure, version="")

    async def first_dead_letter(self, execution: str) -> DeadLetterRow | None:
        """Return an open dead letter of an execution, or else a resolved one."""
        if row := await self._open_dead_letter(execution):
            return row
        page = await self._dead_letters.page(DeadLetterQuery(execution=execution), limit=1)
        return next(iter(page.rows), None)

    async def _open_dead_letter(self, execution: str) -> DeadLetterRow | None:
        query = DeadLetterQuery(execution=execution)
        page = await self._dead_letters.page(
            query, limit=_DEAD_LETTERS_SCANNED, skips_resolved=True
        )
        for row in page.rows:
            name = f"{row.log_index}.{row.position}"
            if dead_letter_resolution.find_resolved(self._state(), name) is None:
                return row
        return None

    async def details(self, execution: str, step: str, code: str) -> Details:
        """Return the details of the error with which an execution has failed at a step."""
        stored = await self._sample(execution, error_details.SAMPLE_NAME)
        # A caller fails with the same code, but has details of its own.
        if not stored and code == "in_doubt_failed":
            stored = await self._sample(execution, error_details.DOUBT_SAMPLE_NAME)
        details: Details = orjson.loads(stored or b"{}")
        if failed := await self._sample(execution, failed_steps.sample_name(step)):
            return error_details.with_origin(details, failed_steps.document_of(failed))
        return details

    async def _sample(self, execution: str, name: str) -> bytes:
        row = await self._store.payload(execution, document_samples.slot(name))
        try:
            return await self._payloads.read_row(row) if row else b""
        except MoleculeError:
            return b""

    async def _derive(self, failure: FailedStep, version: str) -> NextStep:
        if next_steps.concerns_connection(failure):
            by_step = await self._connections(
                failure.environment, ProcessName(failure.process), version
            )
            connection, credentials = by_step.get(failure.step, ("", ()))
            failure = replace(failure, connection=connection, credentials=credentials)
        advice = next_steps.next_step(failure)
        is_row = failure.details.keys() & {"file", "record", "place"}
        return next_steps.after_writes(advice, failure.code) if is_row else advice

    async def _connections(
        self, environment: str, process: ProcessName, version: str
    ) -> _Connections:
        """Return the connections of a version, or of the active one if it is not stored."""
        state = self._state()
        if (process, VersionId(version)) not in state.versions:
            deployment = state.deployments.get((environment, process))
            version = deployment.version if deployment else ""
        if (
            process,
            VersionId(version),
        ) not in state.versions or environment not in state.environments:
            return {}
        key = (version, state.environments[environment].digest)
        if key not in self._cache:
            connections = await self._describe(environment, process, version)
            if connections is None:
                return {}
            if len(self._cache) >= _CACHED_MAX:
                del self._cache[next(iter(self._cache))]
            self._cache[key] = connections
        return self._cache[key]

    async def _describe(
        self, environment: str, process: ProcessName, version: str
    ) -> _Connections | None:
        stored = self._state().versions.get((process, VersionId(version)))
        if self._sources is None or stored is None:
            return {}
        try:
            async with asyncio.timeout(_DESCRIBE_S):
                package = await self._sources.package(stored)
                settings = await self._sources.settings(environment)
                description = await self._sources.describe(package, settings)
        except MoleculeError, TimeoutError:
            return None
        credentials = description["fit"]["credentials_by_connection"]
        return {
            step: (connection, credentials.get(connection, ()))
            for connection, steps in description["steps_by_connection"].items()
            for step in steps
        }
