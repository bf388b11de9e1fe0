"""Handle the requests to erase and export one person's data."""

import secrets
from collections.abc import Callable
from dataclasses import replace

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.config import NodeConfig
from molecule.model.errors import InvalidInput, MoleculeError, OutcomeUnknown
from molecule.model.naming import part_ids
from molecule.model.operations.erasure import ERASE, EXPORT_DATA, SubjectArguments
from molecule.model.operations.executions import CANCEL_EXECUTION
from molecule.model.responses.erasure import ErasureReport, ExportPage
from molecule.node.access.payloads.payload_guard import READ_PAYLOADS
from molecule.node.access.records.record_store import RecordStore
from molecule.node.erasure import coverage, pinned_uploads
from molecule.node.erasure.eraser import Eraser, Result, is_due
from molecule.node.erasure.export import FIRST_PAGE, Exporter
from molecule.node.erasure.findings import NOT_OWNED, Finding, Kind, Obstacle, count_text, groups
from molecule.node.erasure.records import ERASURES, IDS_MAX, Erasure
from molecule.node.erasure.scan_progress import RecentScans
from molecule.node.erasure.search import Search
from molecule.node.erasure.sources import Sources
from molecule.node.erasure.subject import Subject, key_digest
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.retention.policies import check_environment

_Call = ActionCall[SubjectArguments]


class ErasureHandlers:
    """Plans, records and carries out erasures, and exports the same data."""

    def __init__(
        self,
        sources: Sources,
        records: RecordStore,
        eraser: Eraser,
        *,
        config: NodeConfig,
        now_ms: Callable[[], int],
    ) -> None:
        self._sources, self._records, self._eraser = sources, records, eraser
        self._config, self._now_ms = config, now_ms
        self._scans = RecentScans()

    @handles_action(ERASE)
    async def _erase(self, call: _Call) -> View:
        cancel, is_plan = call.arguments.get("cancel", False), call.arguments.get("plan", False)
        if cancel:
            policy.require(call.actor, CANCEL_EXECUTION.permission, Resource(call.name))
        search = self._new_search(call)
        findings = await search.run()
        unknown, notes = self._unknown(search, findings), await self._notes(search, findings)
        if is_plan:
            due = [replace(each, obstacle=None) for each in findings if is_due(each, cancel=cancel)]
            name = ""
            result = Result(due, [each for each in findings if not is_due(each, cancel=cancel)])
        else:
            name = await self._record(call, search, findings)
            try:
                result = await self._eraser.erase(search, findings, call.actor, cancel=cancel)
            except MoleculeError as error:
                raise OutcomeUnknown(
                    f"the erasure was interrupted; repeat it to finish ({error.message})"
                ) from error
        is_searching = search.coverage.is_searching
        if is_plan or is_searching:
            self._scans.put(search.subject, search.coverage.progress)
        else:
            self._scans.forget(search.subject)
        kept = [*result.kept, *unknown]
        not_searched = search.coverage.not_searched()
        if gaps := sorted({each["location"] for each in not_searched if each["gap"]}):
            notes.append(f"some executions of {', '.join(gaps)} were not searched")
        if not is_plan and (pinned := await pinned_uploads.search(self._sources, search.subject)):
            not_searched += pinned
            notes.append("recent uploads that may have the person stay on disk for now")
        is_gone = all(each.obstacle is Obstacle.EXCLUDED for each in kept)
        erased_text = f"{'would erase' if is_plan else 'erased'} {count_text(result.erased)}"
        return ErasureReport(
            environment=call.name,
            erasure=name,
            plan=is_plan,
            complete=is_gone and not (is_plan or gaps or is_searching),
            searching=is_searching,
            summary="; ".join([erased_text, *notes]),
            erased=groups(result.erased),
            kept=groups(kept),
            not_searched=not_searched,
        )

    @handles_action(EXPORT_DATA)
    async def _export(self, call: _Call) -> View:
        policy.require(call.actor, READ_PAYLOADS, Resource(call.name))
        search = self._new_search(call)
        findings = await search.run()
        self._scans.put(search.subject, search.coverage.progress)
        cursor = call.arguments.get("cursor", "")
        if search.coverage.is_searching:
            return ExportPage(items=[], omitted=[], next=cursor or FIRST_PAGE)
        findings += self._unknown(search, findings)
        exporter = Exporter(self._sources, call.read)
        return await exporter.page(search, findings, cursor)

    def _new_search(self, call: _Call) -> Search:
        """Return a search that also covers what earlier erasures of the same key had to keep."""
        check_environment(self._sources.state(), call.name)
        arguments = call.arguments
        name, value = arguments.get("key_name", ""), arguments.get("key_value", "")
        executions = tuple(arguments.get("executions", ()))
        if not (name and value.strip()) and (name or value or not executions):
            raise InvalidInput("give a business key (key_name and key_value), executions, or both")
        include, exclude = tuple(arguments.get("include", ())), tuple(arguments.get("exclude", ()))
        subject = Subject(call.name, name, value, executions, include, exclude)
        search = Search(
            self._sources, subject, scan_s=coverage.SCAN_S, progress=self._scans.get(subject)
        )
        digest = key_digest(call.name, name, value)
        for earlier in self._records.all(ERASURES).values():
            if earlier.key_digest == digest:
                search.known.update(earlier.executions)
                search.related.update(earlier.related)
                search.shared.update(earlier.shared)
        return search

    def _unknown(self, search: Search, findings: list[Finding]) -> list[Finding]:
        """Return the requested executions that are neither stored nor known to be erased."""
        names = {part_ids.parent_of(name) or name for name in search.subject.executions}
        names -= {each.execution for each in findings}
        for earlier in self._records.all(ERASURES).values() if names else ():
            if earlier.environment == search.subject.environment:
                names.difference_update(earlier.executions)
        return [
            Finding(Kind.EXECUTION, name, "", Obstacle.NOT_FOUND, execution=name) for name in names
        ]

    async def _notes(self, search: Search, findings: list[Finding]) -> list[str]:
        """Return the reasons why a search may have found less than the caller expects."""
        subject, notes = search.subject, []
        has_executions = search.shared or any(each.family for each in findings)
        if not subject.key_name:
            notes.append("queues and tables are searched only by business key")
        elif not (has_executions or await self._sources.store.erasure.is_tracked(subject.key_name)):
            notes.append(f"no execution has a business key named {subject.key_name}")
        if self._config.hub is not None:
            notes.append("sites are searched only with --site")
        return notes

    async def _record(self, call: _Call, search: Search, findings: list[Finding]) -> str:
        """Record the erasure before it starts, and return its id."""
        subject, state = search.subject, self._sources.state()
        at_ms = max(self._now_ms(), state.time_ms)
        own = [each for each in findings if each.family and each.obstacle not in NOT_OWNED]
        own.sort(key=lambda each: each.obstacle is None)
        digest = key_digest(subject.environment, subject.key_name, subject.key_value)
        erasure = Erasure(
            environment=subject.environment,
            at_ms=at_ms,
            generation=state.generation.number,
            key_name=subject.key_name,
            key_digest=digest if subject.key_value else "",
            executions=tuple(each.id for each in own[:IDS_MAX]),
            related=tuple(sorted(search.related - search.known - search.shared)[:IDS_MAX]),
            shared=tuple(sorted(search.shared)[:IDS_MAX]),
            journal_digest=subject.digest.hex() if subject.key_value else "",
            # The name of a queue can be computed from the key.
            include=tuple(name for name in subject.include if not subject.is_mentioned(name)),
            exclude=subject.exclude,
            cancel=call.arguments.get("cancel", False),
        )
        name, expires_at_ms = secrets.token_hex(8), at_ms + self._config.retention.audit_ms
        change = ERASURES.put(name, erasure, expires_at_ms=expires_at_ms)
        await self._records.commit(call.actor, [change], within_s=call.within_s)
        return name
