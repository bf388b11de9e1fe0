"""Run the steps of a process, one after another, each on its whole list."""

from dataclasses import replace

from tests.generated.reference.errors import Block, Context, Outcome, StepFailed
from tests.generated.reference.expressions import BadRow, Row, Unspecified, evaluate
from tests.generated.reference.ordering import (
    all_steps,
    has_sort,
    in_input_order,
    interleaved,
    merged,
)
from tests.generated.reference.steps import MERGING, PER_LIST, PER_ROW, ROW_CHECKS


def expected_outcome(steps, values):
    """Return the outcome of a process for these input values. Raises `Unspecified`."""
    context = Context(Outcome(), {"total": 0, "cache": ()}, [], has_parts=_has_parts(steps))
    try:
        rows = _run(steps, [Row((at,), value) for at, value in enumerate(values)], context)
    except StepFailed:
        context.outcome.state = "FAILED"
    if context.outcome.state == "COMPLETED":
        context.outcome.result = [row.value for row in rows]
    return context.outcome


def _has_parts(steps):
    every = list(all_steps(steps))
    splits = sum(one["type"] == "split" and "output" not in one for one in every)
    joins = any(one["type"] in (*MERGING, "distinct", "branch", "parallel") for one in every)
    keeps_inputs = any(one["type"] == "call" and "into" in one for one in every)
    return splits > 1 or (splits and (joins or keeps_inputs or "$parent" in str(steps)))


def _run(steps, rows, context):
    for at, step in enumerate(steps):
        if any(one["type"] in (*MERGING, "target.report") for one in all_steps([step])):
            for block in context.blocks:
                block.has_merged = True
        rows = [row for row in rows if not context.has_failed(row)]
        later, has_others = (*steps[at + 1 :], *context.later), context.has_others or len(rows) > 1
        here = replace(context, later=later, has_others=has_others)
        rows = rows and _KINDS[step["type"]](step, rows, here)
    return [row for row in rows if not context.has_failed(row)]


def _for_chosen(step, rows, context, handle):
    """Apply `when`, `handle` and `on_error` to each document, and return those that continue."""
    outputs = []
    for row in rows:
        if context.has_failed(row):
            if step["type"].startswith(("variable", "cache")):
                raise Unspecified
            continue
        try:
            is_chosen = "when" not in step or evaluate(step["when"], row, context)
            outputs += handle(row) if is_chosen else [row]
        except BadRow as error:
            failure, is_own = StepFailed(step["id"], error.code), step["type"] not in PER_LIST
            outputs += context.reject(step, row, failure, is_own=is_own)
    return outputs


def _divide(step, rows, context):
    """Return the documents that enter a step, and those that bypass it."""
    chosen = []
    return chosen, _for_chosen(step, rows, context, lambda row: chosen.append(row) or [])


def _result(rows):
    values = [row.value for row in rows]
    return values[0] if len(values) == 1 else values or None


def _result_for(row, outputs):
    return _result([one for one in outputs if one.descends_from(row.path)])


def _per_row(step, rows, context):
    def handle(row):
        outputs = PER_ROW[step["type"]](step, row, context)
        match step.get("output"):
            case {"into": name}:
                return [row.with_fields({name: _result(outputs)})]
            case {"property": name}:
                return [row.with_properties({name: _result(outputs)})]
            case "keep":
                return [row]
        return outputs

    before = {name: context.variable(name) for name in ("total", "cache")}
    try:
        return _for_chosen(step, rows, context, handle)
    except StepFailed:
        context.shared.update(before)
        raise


def _report(step, rows, context):
    """Read once for the list, unless something needs a result for each document."""
    is_each = "when" in step or step.get("output") is not None
    for block in context.blocks:
        if is_each or (block.step["type"] == "foreach" and block.step.get("size", 1) == 1):
            break
        is_each = "into" in block.step
    if is_each:
        return _per_row(step, rows, context)
    if len(rows) > 1 and any(name in str(context.later) for name in ("$parent", "$properties")):
        raise Unspecified
    return _per_row(step, rows[:1], context)


def _per_list(step, rows, context):
    selected, bypassing = _divide(step, rows, context)
    chosen, check = [], ROW_CHECKS.get(step["type"], lambda *_: None)
    for row in selected:
        try:
            check(step, row, selected, context)
            chosen.append(row)
        except BadRow as error:
            bypassing += context.reject(step, row, StepFailed(step["id"], error.code), is_own=False)
    bypassing = in_input_order(rows, bypassing)
    try:
        return interleaved(
            rows, bypassing, chosen and PER_LIST[step["type"]](step, chosen, context)
        )
    except BadRow as error:
        failure = StepFailed(step["id"], error.code)
    continuing = [one for row in chosen for one in context.reject(step, row, failure, is_own=False)]
    return in_input_order(rows, bypassing + continuing)


def _return(step, rows, context):
    return _for_chosen(step, rows, context, lambda row: context.returned.append(row) or [])


def _path_of(step, row, context):
    if step["type"] == "decision":
        return "then" if evaluate(step["if"], row, context) else "else"
    if step["type"] == "route":
        paths = step["paths"].items()
        return next((name for name, one in paths if evaluate(one["if"], row, context)), "default")
    if isinstance(row["n"], int):
        return None
    if "rejected" not in step:
        raise BadRow
    return "rejected"


def _routing(step, rows, context):
    paths = {name: path["steps"] for name, path in step.get("paths", {}).items()}
    paths |= {name: step[name] for name in ("then", "else", "default", "rejected") if name in step}
    routed = {name: [] for name in paths}

    def route(row):
        name = _path_of(step, row, context)
        if name not in paths:
            return [row]
        routed[name].append(
            row.with_properties({"error": step["id"]}) if name == "rejected" else row
        )
        return []

    outputs = _for_chosen(step, rows, context, route)
    block = Block(step, rows, context.on_error(step))
    entered = [*outputs, *(row for some in routed.values() for row in some)]
    block.lost = {row.path for row in rows} - {row.path for row in entered}
    try:
        for name, steps in paths.items():
            produced = _run(steps, routed[name], context.inside(block))
            if name != "rejected":
                produced = produced if has_sort(steps) else in_input_order(rows, produced)
                outputs = interleaved(rows, outputs, produced)
    except StepFailed as failure:
        return _fail_block(block, failure, context)
    return outputs


def _remaining(block):
    return [row for row in block.inputs if row.path not in block.lost]


def _fail_block(block, failure, context):
    if block.is_concurrent:
        raise Unspecified
    if block.on_error == "fail":
        raise failure
    return [
        one
        for row in _remaining(block)
        for one in context.reject(block.step, row, failure, is_own=False)
    ]


def _block(step, rows, context):
    chosen, bypassing = _divide(step, rows, context)
    block = Block(step, chosen, context.on_error(step))
    try:
        outputs = chosen and _BLOCKS[step["type"]](step, block, context.inside(block))
    except StepFailed as failure:
        return in_input_order(rows, bypassing + _fail_block(block, failure, context))
    for row in _remaining(block):
        if row.path in block.uncaught:
            continuing = context.reject(step, row, block.uncaught[row.path], is_own=False)
            outputs = merged(rows, outputs, continuing)
    return merged(rows, bypassing, outputs)


def _foreach(step, block, context):
    size, context = step.get("size", 1), replace(context, default_on_error="fail_document")
    outputs = []
    for at in range(0, len(block.inputs), size):
        outputs += _run(step["steps"], block.inputs[at : at + size], context)
    return outputs if step.get("pass_output", True) else []


def _branch(step, block, context):
    outputs = {
        name: _run(steps, block.inputs if block.is_concurrent else _remaining(block), context)
        for name, steps in step["paths"].items()
    }
    rows = _remaining(block)
    if "take" in step:
        taken = [row for row in outputs[step["take"]] if block.input_of(row) not in block.lost]
        return taken if has_sort(step["paths"][step["take"]]) else in_input_order(rows, taken)
    if "into" not in step:
        return rows
    return [
        row.with_fields({step["into"]: {n: _result_for(row, some) for n, some in outputs.items()}})
        for row in rows
    ]


def _call(step, block, context):
    context = replace(context, returned=[], default_on_error="fail")
    outputs = _run(step["steps"], block.inputs, context)
    outputs = merged(block.inputs, context.returned, outputs)
    if "into" not in step:
        return _without_lost(block, outputs)
    return [row.with_fields({step["into"]: _result_for(row, outputs)}) for row in _remaining(block)]


def _repeat(step, block, context):
    for iteration in range(1, step["max"] + 1):
        outputs = _run(step["steps"], _remaining(block), context)
        if not _remaining(block) or (outputs and iteration == step["max"]):
            return outputs
    raise Unspecified


def _without_lost(block, rows):
    return [row for row in rows if block.input_of(row) not in block.lost]


def _stage(block, steps, rows, context):
    """Run the body or a catch. If a whole step fails, so do all documents of the stage."""
    try:
        return _run(steps, rows, context)
    except StepFailed as failure:
        if not block.handles(failure) and "finally" not in block.step:
            raise
        for row in rows:
            block.failed.setdefault(row.path, failure)
        return []


def _try(step, block, context):
    if step["type"] == "try":
        context = replace(context, default_on_error="fail")
    outputs = _stage(block, step["body"], block.inputs, context)
    block.stage = "catch"
    block.uncaught = {path: why for path, why in block.caught.items() if not block.catch_for(why)}
    for catch in step.get("catch", ()):
        paths = [path for path, why in block.caught.items() if block.catch_for(why) is catch]
        rows = [row for row in _remaining(block) if row.path in paths]
        outputs = merged(block.inputs, outputs, _stage(block, catch["steps"], rows, context))
    block.stage = "finally"
    has_failed = block.uncaught and not block.is_each
    _run(step.get("finally", ()), _remaining(block) if has_failed else block.inputs, context)
    return _without_lost(block, outputs)


_BLOCKS = {
    "foreach": _foreach,
    "branch": _branch,
    "parallel": _branch,
    "call": _call,
    "repeat": _repeat,
    "try": _try,
    "guard": _try,
}
_KINDS = {
    **dict.fromkeys(PER_ROW, _per_row),
    **dict.fromkeys(PER_LIST, _per_list),
    **dict.fromkeys(("decision", "route", "validate"), _routing),
    **dict.fromkeys(_BLOCKS, _block),
    "return": _return,
    "target.report": _report,
}
