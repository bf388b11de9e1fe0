"""Find the steps whose `effect_key` can equal that of another step, so that one writes nothing."""

from collections.abc import Iterator

from molecule.definition.analysis import rereads
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.expression.expression import Expression
from molecule.expression.template import Template
from molecule.expression.tokenizer import tokenize
from molecule.model.effect import Effect


def find(definition: ProcessDefinition) -> Iterator[tuple[StepNode, StepNode]]:
    """Yield each such step, with the first step that may use the same keys.

    Exclusive paths count too, because a later run can take a record along the other path.
    """
    first_users: dict[object, StepNode] = {}
    for step in definition.all_steps():
        if step.effect_key is None or not _is_deduplicated_by_target(step):
            continue
        keys = (step.connection, _table_with_own_keys(step), _fixed_text(step.effect_key))
        first = first_users.setdefault(keys, step)
        # A process that is called twice has one step in two places.
        if first.place != step.place:
            yield step, first


def _is_deduplicated_by_target(step: StepNode) -> bool:
    if step.connection is None or step.effect is not Effect.IDEMPOTENT:
        return False
    is_honoured = step.is_over_http and rereads.relies_on_keys(step)
    return step.relies_on_effect_key or step.appends_list or is_honoured


def _table_with_own_keys(step: StepNode) -> str | None:
    """Return the table that keeps the keys of a list's append, or "" if its name is computed."""
    if not step.appends_list:
        return None
    table = step.config.anything("table") if "table" in step.config else None
    name = table.shape if isinstance(table, Template) else table
    return name if isinstance(name, str) else ""


def _fixed_text(key: Expression) -> str:
    """Return the strings in a key. Two fields with different names may hold the same value."""
    strings = (token.text for token in tokenize(key.source) if token.kind == "text")
    return "".join(text[1:-1] for text in strings if not text.startswith("`"))
