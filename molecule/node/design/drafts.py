"""List, create, read, save and delete drafts.

Invariant: a save never replaces a revision that its caller has not seen. Test cases and sample data
are payloads, so a caller without `payload.read` can neither read nor replace them.
"""

import secrets
from collections.abc import Callable, Mapping
from dataclasses import asdict, replace
from typing import Any, Final

from molecule.access import policy
from molecule.access.policy import Actor
from molecule.model.codec import lossless_json
from molecule.model.errors import Conflict, InvalidInput, NotFound
from molecule.model.operations import design
from molecule.node.access import visibility
from molecule.node.access.payloads.payload_guard import READ_PAYLOADS
from molecule.node.access.records.draft_records import Draft
from molecule.node.access.request_guard import current_caller
from molecule.node.design.draft_store import PART_BYTES_MAX, DraftStore, StoredDraft, pack
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read

_TESTS: Final = "tests/"

_Call = ActionCall[design.DraftArguments]


class DraftHandlers:
    """Applies permissions and revisions to the draft store."""

    def __init__(self, store: DraftStore, now_ms: Callable[[], int]) -> None:
        self._store, self._now_ms = store, now_ms

    @handles_read(design.LIST_DRAFTS)
    async def _list(self, _name: str, query: Mapping[str, str]) -> View:
        drafts = (
            asdict(draft)
            for draft in self._store.all()
            if query.get("environment", "") in ("", draft.environment)
            and query.get("process", "") in ("", draft.process)
        )
        return {"items": visibility.filter_views(drafts), "next": None}

    @handles_read(design.GET_DRAFT)
    async def _get(self, name: str, _query: Mapping[str, str]) -> View:
        actor = current_caller()
        stored = self._find(actor, design.GET_DRAFT.permission, name)
        files, base = await stored.part("files"), await stored.part("base_files")
        may_read = policy.allows(actor, READ_PAYLOADS, stored.draft.resource)
        if not may_read:
            files, base = _without_tests(files), _without_tests(base)
        return {
            **asdict(stored.draft),
            "files": files,
            "base_files": base,
            "test_files": list(_tests(files)),
            "sample_data": await stored.part("sample_data") if may_read else {},
            "payloads_withheld": not may_read,
        }

    @handles_action(design.CREATE_DRAFT)
    async def _create(self, call: _Call) -> View:
        arguments, author, now_ms = call.arguments, call.actor.subject, self._now_ms()
        draft = Draft(
            id=f"d{secrets.token_hex(8)}",
            environment=arguments["environment"],
            process=arguments["process"],
            base_version=arguments.get("base_version", ""),
            revision=1,
            created_by=author,
            created_at_ms=now_ms,
            saved_by=author,
            saved_at_ms=now_ms,
        )
        policy.require(call.actor, call.operation.permission, draft.resource)
        is_fresh = draft.base_version and "base_files" not in arguments
        tests = self._store.deployed_tests(draft) if is_fresh else {}
        chunks = await _content(call, draft, None, tests)
        await self._store.write(call.actor, draft, chunks, None, within_s=call.within_s)
        await call.wait_until_visible()
        return asdict(draft)

    @handles_action(design.SAVE_DRAFT)
    async def _save(self, call: _Call) -> View:
        arguments, permission = call.arguments, call.operation.permission
        stored = self._find(call.actor, permission, call.name)
        draft = replace(
            stored.draft,
            process=arguments.get("process", stored.draft.process),
            base_version=arguments.get("base_version", stored.draft.base_version),
        )
        if draft.process != stored.draft.process:
            policy.require(call.actor, permission, draft.resource)
            if policy.allows(call.actor, READ_PAYLOADS, draft.resource):
                # Otherwise renaming would reveal the payloads.
                policy.require(call.actor, READ_PAYLOADS, stored.draft.resource)
        chunks = await _content(call, draft, stored, {})
        if (draft, chunks) == (stored.draft, stored.chunks):
            # Nothing would be lost, whatever the revision. This makes a save safe to send again.
            return asdict(draft)
        if arguments["revision"] != draft.revision:
            raise _changed(stored.draft)
        draft = replace(
            draft,
            revision=draft.revision + 1,
            saved_by=call.actor.subject,
            saved_at_ms=self._now_ms(),
        )
        try:
            await self._store.write(call.actor, draft, chunks, stored, within_s=call.within_s)
        except Conflict:
            await call.wait_until_visible()
            latest = self._find(call.actor, permission, call.name)
            if latest.version == stored.version:
                raise
            raise _changed(latest.draft) from None
        await call.wait_until_visible()
        return asdict(draft)

    @handles_action(design.DELETE_DRAFT)
    async def _delete(self, call: _Call) -> View:
        stored = self._find(call.actor, call.operation.permission, call.name)
        if call.arguments.get("revision", stored.draft.revision) != stored.draft.revision:
            raise _changed(stored.draft)
        await self._store.delete(call.actor, stored, within_s=call.within_s)
        await call.wait_until_visible()
        return asdict(stored.draft)

    def _find(self, actor: Actor, permission: str, id_: str) -> StoredDraft:
        stored = self._store.get(id_)
        if stored is None:
            raise NotFound(f"there is no draft {id_}; it may have been deleted")
        if not policy.allows(actor, permission, stored.draft.resource):
            # The message must not reveal the environment or the process.
            raise policy.denial(actor, permission, f"for draft {id_}")
        return stored


async def _content(
    call: _Call, draft: Draft, before: StoredDraft | None, tests: Mapping[str, str]
) -> dict[str, list[str]]:
    """Return the chunks of the call's content, with `tests` added. An omitted part is kept."""
    chunks = dict(before.chunks) if before else {"sample_data": await pack("sample_data", {})}
    files = {path: content.decode() for path, content in call.files.items()}
    sample_data = call.arguments.get("sample_data")
    base, removed = call.arguments.get("base_files"), call.arguments.get("remove_files", [])
    if not policy.allows(call.actor, READ_PAYLOADS, draft.resource):
        if sample_data or any(path.startswith(_TESTS) for path in (*files, *removed)):
            raise policy.denial(call.actor, READ_PAYLOADS, "to save test cases or sample data")
        sample_data = None
        if files and before:
            files |= _tests(await before.part("files"))
        if base is not None:
            base = _without_tests(base) | (
                _tests(await before.part("base_files")) if before else {}
            )
    if before and (removed or call.arguments.get("keep_files")):
        if call.arguments.get("keep_files") or not files:
            files = await before.part("files") | files
        files = {path: text for path, text in files.items() if path not in removed}
        if not files:
            raise InvalidInput("a draft needs a file: keep one, or delete the draft", field="files")
    if tests:
        base = {path: text for path, text in tests.items() if path not in files}
        fits = len(lossless_json.dumps(files | base)) <= PART_BYTES_MAX
        files, base = (files | base, base) if fits else (files, {})
    if base is not None:
        chunks["base_files"] = await pack("base_files", dict(sorted(base.items()))) if base else []
    if files:
        chunks["files"] = await pack("files", dict(sorted(files.items())))
    if sample_data is not None:
        chunks["sample_data"] = await pack("sample_data", sample_data)
    return chunks


def _tests(files: Mapping[str, Any]) -> dict[str, Any]:
    return {path: text for path, text in files.items() if path.startswith(_TESTS)}


def _without_tests(files: Mapping[str, Any]) -> dict[str, Any]:
    return {path: text for path, text in files.items() if not path.startswith(_TESTS)}


def _changed(draft: Draft) -> Conflict:
    return Conflict(
        f"{draft.saved_by} has saved revision {draft.revision} of this draft in the meantime: "
        "load that revision, or keep your changes as a new draft",
        revision=draft.revision,
        saved_by=draft.saved_by,
        saved_at_ms=draft.saved_at_ms,
    )
