"""Rebuild an execution's frames from the JSON that `positions.py` writes into a checkpoint."""

from collections.abc import Mapping
from typing import Any

from molecule.component.contract import Request
from molecule.data.lists.document_lists import DocumentList
from molecule.definition.process.model import StepNode
from molecule.engine.checkpoints import effect_codec, paused_codec, running_codec, stream_codec
from molecule.engine.checkpoints.variable_codec import VariableDecoder
from molecule.engine.flow.failures import compensation
from molecule.engine.protocol import failures
from molecule.engine.protocol.instructions import StepNote
from molecule.engine.state.frames import (
    DELAY,
    UNDO,
    Branches,
    Compensation,
    Foreach,
    Inner,
    LoopBatch,
    Paths,
    Repeat,
    Scope,
    Sequence,
    Streamed,
    Try,
)
from molecule.engine.state.parents import Parents
from molecule.engine.state.run_state import Run
from molecule.model.codec import lossless_json, payload
from molecule.model.document import Document
from molecule.model.errors import DamagedData
from molecule.model.naming.ids import Digest, DocumentId


class FrameDecoder:
    """Rebuilds an execution's frames from the JSON data of one checkpoint."""

    def __init__(
        self,
        blobs: Mapping[Digest, bytes],
        run: Run | None = None,
        parts: Mapping[int, tuple[Document, ...]] | None = None,
    ) -> None:
        self._blobs, self._run, self._parts = blobs, run, parts or {}
        self.variables: VariableDecoder | None = None

    def documents(self, blocks: list[Any]) -> DocumentList:
        """Decode a document list from its blocks."""
        decoded = DocumentList()
        for block in blocks:
            decoded.extend(payload.decode_documents(self._content(block)))
        return decoded

    def sequence(
        self,
        tree: Mapping[str, Any],
        steps: tuple[StepNode, ...],
        parent: Scope | Compensation | None,
        name: str = "",
        documents: DocumentList | None = None,
    ) -> Sequence:
        """Decode a sequence and all frames nested in it."""
        error = tree.get("error")
        sequence = Sequence(
            steps,
            self.documents(tree["documents"]) if documents is None else documents,
            parent,
            name,
            tree["index"],
            failures.from_dict(error) if error else None,
            dropped=tree.get("dropped", False),
            first=tree.get("first"),
        )
        sequence.unmatched_depth = tree.get("unmatched")
        sequence.left = tree.get("left", 0)
        sequence.is_incomplete = tree.get("lacks", False)
        sequence.incomplete_steps = frozenset(tree.get("incomplete_steps", ()))
        if "unmapped" in tree:
            sequence.unmapped = {place: self.documents(part) for place, part in tree["unmapped"]}
        if "read_at" in tree:
            sequence.read_at_ms = dict(tree["read_at"])
        if "records" in tree:
            sequence.records = {step: self.documents(part) for step, part in tree["records"]}
        if self.variables is not None:
            sequence.state_at_start = self.variables.of_step(tree.get("variables"))
        if "inner" in tree:
            sequence.inner = self._inner(sequence, tree["inner"])
        return sequence

    def _inner(self, sequence: Sequence, tree: Mapping[str, Any]) -> Inner:
        if "undoing" in tree:
            return self._compensation(sequence, tree)
        node = sequence.steps[sequence.index]
        if "pending" in tree:
            return paused_codec.restore(sequence, node, tree, self.documents)
        if "batched" in tree:
            return running_codec.restore(sequence, node, tree, self.documents)
        if node.kind == "operation":
            return effect_codec.restore(
                sequence, node, tree, documents=self.documents, request=self.request
            )
        inputs = self.documents(tree["inputs"]) if "inputs" in tree else sequence.documents
        block = self._block_of(sequence, node, tree, inputs)
        block.outputs = self.documents(tree["handed"])
        block.failing = failures.from_dict(tree["failing"]) if "failing" in tree else None
        block.detached = {DocumentId(name) for name in tree.get("apart", ())}
        for chunk in self.documents(tree.get("lost_chunks", [])):
            block.lost.update(chunk.value)
        block.lost.update(tree.get("lost", ()))
        block.is_copy = tree.get("copy", False)
        if not isinstance(block, Paths):
            block.started_at_ms = tree["started"]
        return block

    def _block_of(
        self, sequence: Sequence, node: StepNode, tree: Mapping[str, Any], inputs: DocumentList
    ) -> Scope:
        scope, per = tree["scope"], node.spec.per
        if "streamed" in tree:
            return self._streamed(Streamed(sequence, node, inputs, scope), tree)
        if per == "block:each":
            each = Foreach(
                sequence, node, inputs, tree["size"], 0, scope, is_spread=tree.get("spread", False)
            )
            return self._foreach(each, tree)
        if per == "block:paths":
            return self._branches(Branches(sequence, node, inputs, scope, []), tree)
        child = tree["child"]
        if per == "block":
            block = Try(sequence, node, inputs, scope, tree["stage"])
            block.failure = failures.from_dict(tree["failure"]) if tree["failure"] else None
            block.returned = self.documents(tree["returned"])
            block.done = self.documents(tree["done"])
            block.caught = self.documents(tree.get("caught", []))
            block.uncaught = self.documents(tree.get("uncaught", []))
            block.fails_siblings = tree.get("fails_siblings", False)
            block.attempt = tree.get("attempt", 0)
            block.retried = self.documents(tree.get("retried", []))
            block.unrepeatable = self.documents(tree.get("unrepeatable", []))
            if child is not None:
                # There are no steps during compensation.
                steps = (node,) if block.stage == DELAY else node.paths.get(block.stage, ())
                block.inner = self.sequence(child, steps, block, block.stage)
            return block
        if per == "block:rounds":
            repeat = Repeat(sequence, node, inputs, scope, tree["round"])
            repeat.parents = Parents(self.documents(tree["parents"]))
            if child is not None:
                path = tree["path"]
                repeat.inner = self.sequence(child, repeat.steps(path), repeat, path)
            return repeat
        paths = Paths(sequence, node, inputs, self._named(tree["waiting"]), scope)
        if child is not None:
            path = tree["path"]
            paths.inner = self.sequence(child, node.paths[path], paths, path)
        return paths

    def _compensation(self, sequence: Sequence, tree: Mapping[str, Any]) -> Compensation:
        block = Compensation(sequence, self.documents(tree["undoing"]), tree["left"])
        if self._run is not None and tree["child"] is not None:
            steps = compensation.steps_of(self._run, block.current)
            block.inner = self.sequence(tree["child"], steps, block, UNDO)
        return block

    def _streamed(self, block: Streamed, tree: Mapping[str, Any]) -> Streamed:
        stream_codec.restore(block, tree)
        block.parents = Parents(self.documents(tree["parents"]))
        if tree["child"] is not None:
            records = None if block.batch_start is None else DocumentList(self._parts[block.scope])
            block.inner = self.sequence(tree["child"], block.steps, block, "parts", records)
        return block

    def _foreach(self, block: Foreach, tree: Mapping[str, Any]) -> Foreach:
        block.at_once = block.node.component.at_once
        block.next, block.done = tree["next"], tree["done"]
        if "loop_batch" in tree:
            count, counts, notes = tree["loop_batch"]
            before = counts and {path: (own, output) for path, (own, output) in counts}
            block.batch = LoopBatch(count, before, [StepNote(*note) for note in notes])
        block.early = {int(n): self.documents(part) for n, part in tree["early"].items()}
        for number, part in tree["active"].items():
            block.active[int(number)] = self.sequence(part, block.steps, block, number)
        return block

    def _branches(self, block: Branches, tree: Mapping[str, Any]) -> Branches:
        block.waiting = list(tree["waiting"])
        block.ended = self._named(tree["ended"])
        for name, listed in self._named(tree.get("parents", ())).items():
            block.parents[name] = Parents(listed, of_path=True)
        block.failed = {name: failures.from_dict(bound) for name, bound in tree["failed"]}
        for name, part in tree["active"]:
            block.active[name] = self.sequence(part, block.node.paths[name], block, name)
        return block

    def _named(self, pairs: Any) -> dict[str, DocumentList]:
        return {name: self.documents(part) for name, part in pairs}

    def request(self, block: Mapping[str, Any]) -> Request:
        """Decode a request exactly as it was sent."""
        stored = payload.decode_value(self._content(block))
        return Request(stored["target"], stored["body"])

    def _content(self, block: Mapping[str, Any]) -> bytes:
        if "inline" in block:
            return lossless_json.dumps(block["inline"])
        try:
            return self._blobs[Digest(block["digest"])]
        except KeyError:
            raise DamagedData(
                f"the checkpoint position refers to blob {block['digest']}, which was not provided"
            ) from None
