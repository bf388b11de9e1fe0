"""Find the variables and key table rows that select the rows of a read.

Values are followed backwards by name, through the steps that set fields, properties and variables.
"""

import re
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final

from molecule.component.data_flow import Extent
from molecule.component.purposes import Purpose, Store
from molecule.definition.analysis import step_roles
from molecule.definition.process import state_usage
from molecule.definition.process.model import Bookmarks, OutputMode, StepNode
from molecule.model.effect import Effect

_NAME: Final = re.compile(r"\$\w*|\w+")


def find(steps: Sequence[StepNode]) -> Iterator[tuple[str, Bookmarks]]:
    """Yield the path and the bookmarks of each read that has any."""
    every = list(step_roles.nested(steps))
    if not any(
        step.capabilities.writes_store in (Store.VARIABLES, Store.KEY_TABLE) for step in every
    ):
        return
    counters = set(_counters(every))
    for read in every:
        is_read = read.effect is Effect.PURE and step_roles.reads(read)
        variables = _variables((read.when, read.config)) if is_read else set()
        gets: list[StepNode] = []
        if _fetches_rows(steps, read):
            for user, settings in _selections(steps, read):
                names, sources = _origins(list(step_roles.before(steps, user.path)), settings)
                # Holding back a counter would give its numbers out twice.
                variables |= names - counters
                gets += (get for get in sources if get in step_roles.before(steps, read.path))
        is_repeatable = (
            all(one.effect is not Effect.ONCE for one in step_roles.after(steps, read.path))
            if gets
            else False
        )
        puts = {
            put.path
            for put in every
            for get in gets
            if _stores_row_of(put, get, is_repeatable=is_repeatable)
        }
        if variables or puts:
            yield read.path, Bookmarks(frozenset(variables), frozenset(puts))


def _fetches_rows(steps: Sequence[StepNode], step: StepNode) -> bool:
    """Return whether a step's result becomes the list. A search may be a `POST`."""
    if step.connection is None or step.output.mode is OutputMode.KEEP:
        return False
    has_rows = step.data_flow.extent is Extent.WHOLE and step.config.has("rows")
    if step.output.mode is OutputMode.REPLACE and (step.effect is Effect.PURE or has_rows):
        return True
    return any(
        one.capabilities.purpose is Purpose.UNPACK
        for one in islice(step_roles.after(steps, step.path), 1)
    )


def _selections(steps: Sequence[StepNode], read: StepNode) -> Iterator[tuple[StepNode, object]]:
    """Yield the settings of a read, and the conditions between it and its first write."""
    yield read, read.config
    for step in step_roles.after(steps, read.path):
        if step.capabilities.purpose is Purpose.SELECT:
            yield step, step.config
        elif step_roles.delivers(step):
            yield step, step.when
            return


def _origins(earlier: list[StepNode], settings: object) -> tuple[set[str], list[StepNode]]:
    """Return the variables and the `table.get` steps whose values may reach these settings."""
    names, variables, gets = _names(settings), _variables(settings), []
    for step in reversed(earlier):
        mode, assigned = step.output.mode, step_roles.assignments(step)
        inputs: object
        if mode is OutputMode.INTO and names.isdisjoint(_NAME.findall(step.output.into)):
            continue
        if assigned and mode is not OutputMode.INTO:
            inputs = [
                value
                for name, value in assigned.items()
                if not names.isdisjoint(("$", *_NAME.findall(name)))
            ]
        elif names and (
            mode is OutputMode.INTO or step_roles.may_split(step) or step.capabilities.maps_fields
        ):
            inputs = step.config
        else:
            continue
        names, variables = names | _names(inputs), variables | _variables(inputs)
        if step.capabilities.reads_store is Store.KEY_TABLE:
            gets.append(step)
    return variables, gets


def _names(settings: object) -> set[str]:
    sources = (expression.source for expression in state_usage.expressions_in(settings))
    return {name for source in sources for name in _NAME.findall(source)}


def _variables(settings: object) -> set[str]:
    uses = state_usage.reads_in(settings)
    return {use.name for use in uses if use.kind == state_usage.VARIABLE and use.name}


def _counters(every: list[StepNode]) -> Iterator[str]:
    """Yield the variables to which a step adds one."""
    for step in (step for step in every if step.capabilities.writes_store is Store.VARIABLES):
        for name, value in step_roles.assignments(step).items():
            if "".join(value.source.split()) in (f"$variables.{name}+1", f"1+$variables.{name}"):
                yield name


def _stores_row_of(put: StepNode, get: StepNode, *, is_repeatable: bool) -> bool:
    if put.capabilities.writes_store is not Store.KEY_TABLE:
        return False
    if put.config.text("table") != get.config.text("table"):
        return False
    if put.config.has("value") and not _names(put.config.anything("value")):
        return False  # A fixed value is a flag, such as that of a lock.
    keys = [step.config.expression("key") for step in (put, get)]
    literals = [
        key.source.strip("'\" ") for key in keys if key.is_constant and not key.program.names
    ]
    if literals:
        return literals == [literals[0]] * len(keys)
    # A computed key may record single rows instead, such as those that have been paid.
    return is_repeatable
