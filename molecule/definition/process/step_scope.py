"""The enclosing context of a list of steps, which determines what they may do."""

from collections.abc import Callable
from dataclasses import dataclass, replace

from molecule.component.capabilities import capabilities_of
from molecule.definition.process.model import OnError, StepNode
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.model.settings.connection_gate_policy import NO_GATE, GatePolicy


@dataclass(frozen=True, slots=True)
class StepScope:
    """The path of a list of steps and the blocks that enclose it."""

    path: str = ""
    foreach: bool = False
    verify: bool = False
    branches: bool = False
    """True inside one of several paths that receive the same documents (`branch`, `parallel`)."""
    undo: bool = False
    in_side: bool = False
    """True in the steps of a sync's side, whose outcome the sync verifies."""
    in_source: bool = False
    """True in the `source` of a join, where every failure must fail the join."""
    transaction: YamlNode | None = None
    """Inside a transaction, its `connection` field."""
    guard: GatePolicy = NO_GATE
    message_batch: bool = False
    """True if the documents are independent messages, which must fail separately."""
    keeps_retries: bool = False
    """True if each of those messages has its own request, and the retries of a single message."""
    catching: bool = False
    """True inside a block with `catch`."""
    ignores_errors: bool = False
    """True in and below a step whose own `on_error` is `continue` or `drop`."""

    @property
    def handles_errors(self) -> bool:
        """Whether the process, a verification or a compensation decides what follows an error."""
        return self.catching or self.ignores_errors or self.verify or self.undo

    @property
    def default_on_error(self) -> OnError:
        """The `on_error` of a step that sets none."""
        if self.in_source:
            return OnError.FAIL
        if self.message_batch and not self.catching:
            return OnError.DEAD_LETTER
        return OnError.FAIL_DOCUMENT if self.foreach else OnError.FAIL

    def on_error_of(self, component: object) -> OnError:
        """Return a step's default `on_error`. With a schema, a component sets `fails_alone`."""
        if self.in_source:
            return OnError.FAIL
        is_handled = self.catching or self.verify or self.undo or self.message_batch
        if capabilities_of(component).fails_alone and not is_handled:
            return OnError.FAIL_DOCUMENT
        if capabilities_of(component).needs_all_rows:
            return OnError.FAIL
        if capabilities_of(component).joins_rows and not is_handled:
            # A failed execution would load the rows that have been committed a second time.
            return OnError.DEAD_LETTER
        return self.default_on_error

    def waits_out_outages(self, component: object) -> bool:
        """Return whether a step's default retries last until its target is available again."""
        is_wanted = capabilities_of(component).waits_out_outages
        is_shared = self.message_batch and not self.keeps_retries
        return is_shared or (is_wanted and not self.catching)

    def for_called_process(self) -> StepScope:
        """Return the scope for a called process, which is outside the caller's loops and paths."""
        return replace(self, foreach=False, branches=False, undo=False)


ParseSteps = Callable[[YamlNode, str, StepScope], tuple[StepNode, ...]]
"""Parses a nested list of steps, given its node, its location for findings and its scope."""
