"""The blocks around a step, and what `on_error` does inside them."""

from dataclasses import dataclass, field, replace

from tests.generated.reference.expressions import ABSENT, Unspecified
from tests.generated.reference.ordering import all_steps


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
    def is_each(self):
        if self.step["type"] != "try" or "each" in self.step:
            return self.step.get("each", False)
        if any(map(_takes_list, self.step["body"])):
            return False
        if any(map(_takes_list, all_steps(self.step["body"]))):
            raise Unspecified  # That step may get a list of its own.
        return True

    @property
    def catches_each(self):
        return self.is_each and self.stage != "finally"

    def ignores(self, row, failure):
        """Return whether the block has no say in what follows the failure of this document."""
        if self.step["type"] == "repeat" or self.on_error != "fail" or "on_error" in self.step:
            return False
        if self.step["type"] != "try":
            return True
        is_body = self.is_each and self.stage == "body" and "finally" not in self.step
        return is_body and not self.handles(failure) and self.input_of(row) == row.path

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
    later: tuple = ()
    """The steps that follow the current one, including those after the enclosing blocks."""
    has_others: bool = False
    """Whether the current step, or a block around it, has got several documents."""
    has_parts: bool = False
    """Whether the process may set a split record aside, for which the model has no rule."""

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

    def _default_action(self, step, row, failure, *, is_own):
        """Return the action of a step without `on_error`, which depends on the rest."""
        action = self.default_on_error
        if action == "fail_document":
            is_caught = any("catch" in block.step for block in self.blocks)
            return "fail" if not is_caught and self._needs_list(step) else action
        is_plain = all(block.ignores(row, failure) for block in self.blocks)
        has_others = self.has_others or self.outcome.dead_letters
        if not (is_own and is_plain and has_others) or self._needs_list(step):
            return action
        for block in self.blocks:
            keeps_inputs = "paths" in block.step or "into" in block.step
            if keeps_inputs and block.input_of(row) != row.path:
                raise Unspecified
        return "fail_document"

    def _needs_list(self, step):
        if not any(_takes_list(one) for one in all_steps([step, *self.later]) if one is not step):
            return False
        is_looped = any(block.step["type"] == "foreach" for block in self.blocks)
        if is_looped or not any(map(_takes_list, self.later)):
            raise Unspecified  # That step may get a list of its own.
        return True

    def reject(self, step, row, failure, *, is_own=True):
        """Apply `on_error` to one document, and return the documents that continue.

        Without `is_own`, the document has failed together with others.
        """
        is_default = "on_error" not in step
        if self.has_parts and (is_default or step["type"].startswith(("target", "table"))):
            raise Unspecified
        action = step.get("on_error") or self._default_action(step, row, failure, is_own=is_own)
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


def _takes_list(step):
    return step["type"] in ("aggregate", "combine", "sql.transform", "running_total", "assert")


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
