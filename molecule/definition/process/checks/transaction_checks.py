"""Check the steps of a `transaction` block, and the statements that try to do its job."""

from collections.abc import Iterator, Sequence
from typing import Final

from molecule.component.purposes import TransactionRole
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import StepNode
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader
from molecule.definition.syntax.warning_codes import WarningCode

_BLOCK_FIELDS: Final = (
    *("on_error", "retry", "exactly_once", "effect", "effect_key", "when_empty"),
    *("target_honours_key", "once_per", "once_for", "intents_per_commit", "verify", "undo"),
    "if_request_differs",
)
_CONTROL: Final = (TransactionRole.DELIMITS, TransactionRole.UNDOES)
_USE_BLOCK: Final = "remove this step, and put the writes in a `transaction` block"
_NO_UNDO: Final = (
    "this statement cannot undo the earlier steps, because each has committed its own transaction"
)


def check_member(
    step: StepNode, node: YamlNode, reader: ValueReader, where: str, connection: str
) -> None:
    """Report why a step cannot be part of a transaction on this connection."""
    if problem := _problem(step, connection):
        reader.report(node, where, *problem)
        return
    for name in filter(node.items.__contains__, _BLOCK_FIELDS):
        what = f"the steps of a transaction succeed or fail together, so none has its own `{name}`"
        reader.report(
            node.items[name], f"{where}.{name}", what, "remove it, or set it on the block"
        )


def _problem(step: StepNode, connection: str) -> tuple[str, str] | None:
    declared = step.capabilities
    if declared.transaction_role in _CONTROL:
        return "the block starts and ends its transaction", "remove this step; `raise` rolls back"
    if declared.adapts_target:
        return (
            "a step cannot create or change its table inside a transaction",
            "create the table first, and remove `create` and `new_columns: add`",
        )
    if step.spec.per == "block:each":
        return f"{step.type} cannot be part of a transaction", "list its steps after the `split`"
    if declared.transaction_role is not TransactionRole.JOINS and not _only_computes(step):
        return (
            f"this {step.type} step cannot be part of a transaction",
            "move it before or after the block",
        )
    if step.connections and step.connection != connection:
        return f"the transaction runs on the connection {connection}", "use it in this step too"
    return None


def _only_computes(step: StepNode) -> bool:
    """Return whether a step turns each document into others, and leaves nothing to roll back."""
    spec, declared = step.spec, step.capabilities
    if step.kind != "step" or not declared.is_quick:
        return False
    if step.is_block:
        return spec.per == "block:paths" and declared.at_once == 1 and not declared.into
    has_effect = spec.changes_state or spec.waits or declared.responds or declared.only_logs
    is_per_document = spec.per == "document" or (spec.by_row and declared.sees_each)
    return is_per_document and not (
        has_effect or declared.ends_path or declared.uses_parts or declared.reads_store
    )


def check_statements(steps: Sequence[StepNode], findings: Findings) -> None:
    """Warn about statements such as BEGIN, and mark each ROLLBACK that would leave rows behind.

    A process that only begins and commits has the right result unless a step fails, so it is valid.
    """
    written: set[str | None] = set()
    every = [one for top in steps for one in top.all_steps()]
    for step in every:
        role = step.capabilities.transaction_role
        if role in _CONTROL:
            what = "this statement has no effect, because each step commits its own transaction"
            if role is TransactionRole.UNDOES and step.connection in written:
                step.capabilities.refusal = f"{_NO_UNDO}; {_USE_BLOCK}"
                step.capabilities.steps_before_commit = _steps_before_commit(every, step)
                what = f"{_NO_UNDO}, so the step fails if it is reached after a write"
            if step.place.file == findings.file:
                findings.advise(
                    (step.place.line, step.place.column),
                    step.path,
                    what,
                    _USE_BLOCK,
                    WarningCode.IGNORED_TRANSACTION,
                )
        elif step_roles.delivers(step):
            written.add(step.connection)


def _steps_before_commit(every: list[StepNode], rollback: StepNode) -> frozenset[str]:
    """Return the steps whose failure leaves a ROLLBACK in their `catch` nothing to undo."""
    block = next((x for x in every if rollback in _catching_steps(x)), None)
    if block is None or block.capabilities.retries:
        return frozenset()
    body = block.paths["body"]
    writes = [
        one
        for one in every[: every.index(rollback)]
        if one.connection == rollback.connection and step_roles.delivers(one)
        if one.capabilities.transaction_role not in _CONTROL
    ]
    if writes[0] not in body or not set(map(id, writes)) <= set(map(id, step_roles.nested(body))):
        return frozenset()
    leading = list(step_roles.nested(body[: body.index(writes[0])]))
    # One input must make one request, which the database has undone by itself.
    if any(map(step_roles.may_split, leading)) or any(map(step_roles.combines, leading)):
        return frozenset()
    return frozenset(one.path for one in (*leading, writes[0]))


def _catching_steps(block: StepNode) -> Iterator[StepNode]:
    for name, steps in block.paths.items():
        if name.startswith("catch."):
            yield from steps
