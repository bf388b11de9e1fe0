"""Fail the documents of one step that would put different content at the same path.

A path is claimed when its request is prepared, so concurrent iterations see each other's claims.
Checkpoints store the claims, and a child execution returns its claims to the parent.

Invariant: no request is sent that replaces another document's file from the same step.
Only iterations that run as child executions can, and their `foreach` then fails.
"""

import hashlib
from collections.abc import Iterable
from typing import Final

from molecule.component.contract import Request
from molecule.component.file_path_conflicts import SAME_PATH, WritesFiles
from molecule.engine.flow import step_contexts
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Effects, Prepared, Sequence, enclosing_repeats
from molecule.engine.state.run_state import Run
from molecule.engine.state.written_files import WrittenFile
from molecule.model.document import Document
from molecule.model.effect import ErrorClass

_DIGEST_LENGTH: Final = 24


def claim_batch(run: Run, frame: Effects) -> None:
    """Fail the requests of a batch that would write different content to the same file.

    The first document of a conflict fails too if it is in this batch, which leaves the file as it
    was.
    """
    if SAME_PATH not in frame.node.spec.fields:
        return
    operation = frame.node.component
    if not isinstance(operation, WritesFiles) or not operation.checks_same_path:
        return
    claims: list[tuple[Prepared, str]] = []
    conflicts: dict[str, Failure] = {}
    for item in frame.batch:
        if not isinstance(item.request, Request):
            continue
        output = operation.file_output(item.request)
        file = WrittenFile(
            frame.node.path,
            "/".join(filter(None, output.path.split("/"))),
            hashlib.sha256(output.content).hexdigest()[:_DIGEST_LENGTH],
            _writer(run, frame.sequence, item.document),
        )
        claims.append((item, file.path))
        if file.path not in conflicts and (failure := _claim(run, file)) is not None:
            conflicts[file.path] = failure
    if not conflicts:
        return
    for item, path in claims:
        item.request = conflicts.get(path, item.request)
    # Another owner may run concurrent iterations in a different order, and fail other documents.
    run.progress.results += 1
    run.progress.effects = frame.needs = run.progress.results


def claim_target(run: Run, frame: Effects, target: str) -> bool:
    """Claim a target for the current document; return False if another of the step has it."""
    writer = _writer(run, frame.sequence, frame.sequence.documents[frame.next])
    return _claim(run, WrittenFile(frame.node.path, target, writer, writer)) is None


def claim_from_child(run: Run, files: Iterable[Iterable[str]]) -> Failure | None:
    """Claim the paths that a child execution wrote, and return the first conflict."""
    failures = [_claim(run, WrittenFile(*file)) for file in files]
    return next(filter(None, failures), None)


def _claim(run: Run, file: WrittenFile) -> Failure | None:
    earlier = run.written.conflict(file)
    if earlier is None:
        run.written.add(file)
        return None
    message = (
        f"{file.path}: documents {earlier.writer} and {file.writer} put different content at this "
        "path, so one of them would be lost. Merge the documents with a `combine` step first, or "
        "give each its own path with ${...}. To keep only the last, set "
        f"`{SAME_PATH}: overwrite`"
    )
    return Failure(ErrorClass.DATA, "same_path", message, file.step)


def _writer(run: Run, sequence: Sequence, document: Document) -> str:
    """Identify a document. The input of a `repeat` is the same document in every iteration."""
    is_input = all(block.inputs.find(document.id) for block in enclosing_repeats(sequence))
    rounds = run.parent_context.rounds if is_input else step_contexts.iterations_at(run, sequence)
    return document.id + "".join(f"~{number}" for number in rounds)
