"""Decide whether the order produced by a `sort` outlasts the block that contains it."""

from molecule.definition.process.model import StepNode


def keeps_order(steps: tuple[StepNode, ...], *, is_last: bool = True) -> bool:
    """Return True if the output of these steps must not be put back into input order.

    Without `keep_order`, that is the case only if no step follows the `sort`, because the `sort`
    would otherwise have no effect. `is_last` says that no step follows `steps` in the block.
    """
    for step in reversed(steps):
        if step.capabilities.sorts_rows:
            keep = step.component.keep_order
            if is_last if keep is None else keep:
                return True
        elif step.paths and any(keeps_order(p, is_last=is_last) for p in step.paths.values()):
            return True
        is_last = is_last and step.spec.returns
    return False
