"""The order in which documents leave a step that only some of them entered."""


def nested_lists(step):
    """Return the lists of steps directly inside a step."""
    names = ("then", "else", "default", "rejected", "steps", "body", "finally")
    paths = [*step.get("paths", {}).values(), *step.get("catch", ())]
    return [
        *(path["steps"] if isinstance(path, dict) else path for path in paths),
        *(step[name] for name in names if isinstance(step.get(name), list)),
    ]


def all_steps(steps):
    for step in steps:
        yield step
        for nested in nested_lists(step):
            yield from all_steps(nested)


def has_sort(steps):
    """Return whether the steps have a `sort`, whose order outlasts the block."""
    return any(step["type"] == "sort" for step in all_steps(steps))


def _position(inputs, row):
    return next(at for at, one in enumerate(inputs) if row.descends_from(one.path))


def in_input_order(inputs, rows):
    return sorted(rows, key=lambda row: _position(inputs, row))


def interleaved(inputs, bypassing, produced):
    """Put each bypassing document before the first output of a later input."""
    waiting, rows = list(bypassing), []
    for row in produced:
        while waiting and _position(inputs, waiting[0]) < _position(inputs, row):
            rows.append(waiting.pop(0))
        rows.append(row)
    return rows + waiting


def merged(inputs, first, second):
    """Merge two lists in input order, except that a sorted one stays sorted."""
    for own, other in ((second, first), (first, second)):
        if in_input_order(inputs, own) != own:
            return interleaved(inputs, in_input_order(inputs, other), own)
    return in_input_order(inputs, first + second)
