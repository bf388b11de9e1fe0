"""Check the steps of a `transaction` block."""

from typing import Final

from molecule.component.purposes import TransactionRole
from molecule.definition.process.model import StepNode
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader

_BLOCK_FIELDS: Final = (
    *("on_error", "retry", "exactly_once", "effect", "effect_key", "when_empty"),
    *("target_honours_key", "once_per", "once_for", "intents_per_commit", "verify", "undo"),
    "if_request_differs",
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
