"""The blocks around a step, and what `on_error` does inside them."""

from dataclasses import dataclass, field, replace

from tests.generated.reference.expressions import ABSENT, Unspecified


class StepFailed(Exception):
    """A step failed for all its documents."""

    def __init__(self, step, code):
        self.step, self.code = step, code


@dataclass
class Outcome:
    """Everything that a user can observe after an execution."""

    state: str = "COMPLETED"
    result: list = field(default_factory=list)
    targets: dict = field(default_factory=dict)
    """The bodies that each write step delivered, in order."""
    dead_letters: dict = field(default_factory=dict)
    """The rejected values, by the step at which a redrive would start."""
    has_raised: bool = False
    """Whether an error left its step, so that other documents may have been affected."""


@dataclass
class Block:
    """One run of a step that has nested steps."""

    step: dict
    inputs: list
    on_error: str
    stage: str = "body"
    lost: set = field(default_factory=set)
    """The paths of the inputs that ended inside the block."""
    caught: dict = field(default_factory=dict)
    uncaught: dict = field(default_factory=dict)
    """Like `caught`, the failures by input path, but those that no catch has handled."""
    has_merged: bool = False

    @property
    def is_concurrent(self):
        return self.step["type"] == "parallel" or "concurrency" in self.step

    @property
    def catches_each(self):
        return self.step.get("each") and self.stage != "finally"

    @property
    def failed(self):
        """The inputs for which nothing more starts in the current stage."""
        return {"body": self.caught, "catch": self.uncaught}.get(self.stage, {})

    def catch_for(self, failure):
        catches = self.step.get("catch", ())
        matching = (one for one in catches if failure.code in one.get("errors", [failure.code]))
        return next(matching, None)

    def handles(self, failure):
        return self.on_error != "fail" or (self.stage == "body" and self.catch_for(failure))

    def input_of(self, row):
        return next(one.path for one in self.inputs if row.descends_from(one.path))


@dataclass(frozen=True)
class Context:
    """The surroundings of a step."""

    outcome: Outcome
    shared: dict
    returned: list
    blocks: tuple = ()
    """The enclosing blocks, innermost first."""
    default_on_error: str = "fail"

    def inside(self, block):
        return replace(self, blocks=(block, *self.blocks))

    @property
    def state(self):
        """The variables, caches and claims, for a step that changes them."""
        if any(block.is_concurrent for block in self.blocks):
            raise Unspecified
        return self.shared

    def variable(self, name):
        return self.shared[name]

    def failed_step(self, row):
        """Return the id of the step in `$error`."""
        if "error" in row.properties:
            return row.properties["error"]
        for block in self.blocks:
            if block.stage == "finally":
                raise Unspecified
            if block.stage == "catch":
                return block.caught[block.input_of(row)].step
        return ABSENT

    def has_failed(self, row):
        return any(row.descends_from(path) for block in self.blocks for path in block.failed)

    def on_error(self, step):
        return step.get("on_error", self.default_on_error)

    def reject(self, step, row, failure):
        """Apply `on_error` to one document, and return the documents that continue."""
        action = self.on_error(step)
        if action == "continue":
            return [row.with_properties({"error": failure.step})]
        if action == "fail":
            self.outcome.has_raised = True
            self._catch_alone(row, failure)
            return []
        if action != "drop":
            self.outcome.dead_letters.setdefault(step["id"], []).append(row.value)
        if action == "fail_document":
            self.outcome.state = "FAILED"
        return self.end(row)

    def end(self, row):
        """End a document, also for the other paths of the enclosing blocks."""
        for block in self.blocks:
            block.lost.add(row.path)
        return []

    def _catch_alone(self, row, failure):
        depth = _catcher(self.blocks, failure)
        if depth is None:
            raise failure
        catcher, between = self.blocks[depth], self.blocks[:depth]
        if any(block.is_concurrent for block in between):
            raise Unspecified
        catcher.failed.setdefault(catcher.input_of(row), failure)
        for block in between:
            block.lost.add(block.input_of(row))


def _catcher(blocks, failure):
    """Return the depth of the `try` that catches a document alone, or None."""
    for depth, block in enumerate(blocks):
        if block.catches_each:
            if block.has_merged:
                raise Unspecified
            is_handled = (
                block.handles(failure) or _catcher(blocks[depth + 1 :], failure) is not None
            )
            return depth if is_handled else None
        if block.handles(failure) or ("finally" in block.step and block.stage != "finally"):
            return None
    return None
