"""Merge the test cases that arrive with a deployment into those saved with each process."""

import asyncio
import re
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from pathlib import PurePosixPath
from typing import Final

from molecule.definition.resources import three_way_merge
from molecule.definition.resources.three_way_merge import Contents
from molecule.model.errors import ApprovalRequired, MoleculeError
from molecule.model.operations.deployments import SAVED_TESTS_BYTES_MAX
from molecule.node.access.payloads.payload_guard import READ_PAYLOADS
from molecule.node.access.records import promotion_records, saved_tests
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.records.saved_tests import SavedTests
from molecule.node.actions.deployments.merging.deployment_merge import DeploymentMerge, texts_of
from molecule.node.clocks.time_slices import in_slices
from molecule.wire.v1 import commands_pb2 as c

_STORED_BYTES_MAX: Final = 32 * 1024 * 1024
_COMMAND_BYTES: Final = 256 * 1024
_PROCESS_NAME: Final = re.compile(r"""^\ufeff?process:[ \t]*["']?([a-z0-9-]+)""", re.MULTILINE)


def by_process(files: Mapping[str, bytes]) -> dict[str, dict[str, str]]:
    """Return each process's files of test cases, with the data files that they name.

    Only text is saved, so a file of cases that names a binary file is left out.
    """
    tests = {path: files[path] for path in files if path.startswith(saved_tests.FOLDER)}
    texts = texts_of(tests)
    owners = {
        path: match[1]
        for path, text in texts.items()
        if path.endswith(".yaml") and (match := _PROCESS_NAME.search(text))
    }
    data = {path: PurePosixPath(path).name for path in tests.keys() - owners.keys()}
    grouped: dict[str, dict[str, str]] = {}
    for path, process in owners.items():
        own = {path, *(each for each, name in data.items() if name in texts[path])}
        if own <= texts.keys():
            grouped.setdefault(process, {}).update({each: texts[each] for each in own})
    return grouped


async def merge_edit(merge: DeploymentMerge, process: str, files: Mapping[str, bytes]) -> None:
    """Merge the tests of a draft. Without a base, they are laid over the saved ones."""
    if not merge.allows(READ_PAYLOADS, process):
        return
    saved = saved_tests.read(merge.state(), merge.environment, process)
    mine = (await asyncio.to_thread(by_process, files)).get(process, {})
    result = saved.files | mine
    if merge.has_base and saved.files:
        base = Contents(merge.options.get("base_files", {}))
        merged = await merge.combine(base, Contents(mine), Contents(saved.files), process)
        result = dict(merged.files)
    merge.tests[process] = SavedTests(result, saved.base)


async def merge_delivered(merge: DeploymentMerge, process: str, mine: dict[str, str]) -> None:
    """Merge the tests of a repository or a promotion. Tests never stop such a deployment."""
    saved = saved_tests.read(merge.state(), merge.environment, process)
    result = mine
    if saved.files != saved.base and not merge.options.get("overwrite"):
        sides = Contents(saved.base), Contents(mine), Contents(saved.files)
        side = merge.options.get("on_conflict")
        merged = await asyncio.to_thread(three_way_merge.merge, *sides, None, side)
        if merged.conflicts:
            merge.notes.append(
                f"the saved tests of {process} were not updated, because "
                f"{merged.conflicts[0].file} was also changed in {merge.environment} (choose with "
                "--on-conflict mine or theirs)"
            )
            return
        result = dict(merged.contents.files)
    merge.tests[process] = SavedTests(result, mine)


def are_changed(merge: DeploymentMerge) -> bool:
    """Return whether the deployment changes a saved test."""
    return any(
        tests.files != saved_tests.read(merge.state(), merge.environment, process).files
        for process, tests in merge.tests.items()
    )


@asynccontextmanager
async def saving(
    merge: DeploymentMerge, records: RecordStore, versions: Mapping[str, str], *, within_s: float
) -> AsyncIterator[None]:
    """Save the merged tests after the deployment of `versions`, or for when it is approved."""
    stored = saved_tests.names_by_process(merge.state(), merge.environment)
    current = {
        process: saved_tests.read(merge.state(), merge.environment, process)
        async for process in in_slices(sorted(versions.keys() & {*stored, *merge.tests}))
    }
    try:
        yield
    except ApprovalRequired:
        wanted = {
            process: {"": tests, versions[process]: merge.tests.get(process, tests)}
            for process, tests in current.items()
        }
        await _save(merge, records, wanted, within_s=within_s)
        raise
    wanted = {process: {"": merge.tests.get(process, tests)} for process, tests in current.items()}
    await _save(merge, records, wanted, within_s=within_s)


async def _save(
    merge: DeploymentMerge,
    records: RecordStore,
    wanted: dict[str, dict[str, SavedTests]],
    *,
    within_s: float,
) -> None:
    """Store tests by process and version, and delete those of undeployed processes."""
    state = merge.state()
    stored = saved_tests.names_by_process(state, merge.environment)
    if undeployed := {each for each in stored.keys() - wanted.keys() if not merge.active(each)}:
        undeployed -= {process for process, _ in promotion_records.requested_versions(state)}
    room = _STORED_BYTES_MAX - saved_tests.stored_bytes(state)
    batches: list[list[c.AccessChange]] = [[]]
    async for process in in_slices([*undeployed, *wanted]):
        own = wanted.get(process, {})
        own = own if any(tests != SavedTests() for tests in own.values()) else {}
        named = {f"{merge.environment}/{process}/{version}": own[version] for version in own}
        changes = saved_tests.changes_to(state, stored.get(process, []), named)
        if _size(changes) > min(max(room, 0), SAVED_TESTS_BYTES_MAX):
            merge.notes.append(f"the tests of {process} are too large to be saved with it")
            continue
        room -= _size(changes)
        batches += [[]] if _size([*batches[-1], *changes]) > _COMMAND_BYTES else []
        batches[-1] += changes
    try:
        for batch in filter(None, batches):
            await records.commit(merge.actor, batch, within_s=within_s)
    except MoleculeError as error:
        merge.notes.append(f"the tests were not saved, so deploy them again: {error.message}")


def _size(changes: list[c.AccessChange]) -> int:
    return sum(len(each.value) for each in changes)
