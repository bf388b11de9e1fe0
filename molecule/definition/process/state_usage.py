"""Find the variables and caches that a step reads and writes, not counting its nested steps."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import fields, is_dataclass
from typing import Final, NamedTuple

from molecule.component.batches.block_requests import Member
from molecule.component.config import Config
from molecule.component.purposes import Store
from molecule.component.sort_key import SortKey
from molecule.definition.process.model import StepNode
from molecule.expression import source_tree
from molecule.expression.expression import Expression, Expressions
from molecule.expression.source_tree import Form
from molecule.expression.state.cache_function import CACHED, CACHES
from molecule.expression.template import StringTemplate, Template

VARIABLE: Final = "variable"
CACHE: Final = "cache"


class Use(NamedTuple):
    """A variable or a cache. The names are None unless the step spells them out."""

    kind: str
    name: str | None
    index_name: str | None = None


def reads(step: StepNode) -> Iterator[Use]:
    """Yield what the step reads."""
    if step.capabilities.reads_store is Store.EXECUTION_CACHE:
        yield Use(CACHE, step.config.text("cache"), step.config.optional_text("index"))
    verify = step.verify
    conditions = (verify.done_if, verify.not_done_if, verify.result) if verify else ()
    keys = (step.effect_key, step.once_key, step.record_key, step.source_version)
    yield from reads_in((step.when, *keys, step.config, *conditions))


def reads_in(settings: object) -> Iterator[Use]:
    """Yield what the expressions in these settings read."""
    for expression in expressions_in(settings):
        program = expression.program
        if "variables" in program.names:
            names = sorted(program.fields.get("variables", ()))
            yield from [Use(VARIABLE, name) for name in names] or [Use(VARIABLE, None)]
        if CACHES in program.names:
            terms = source_tree.walk(source_tree.parse_completely(program.source))
            calls = (one for one in terms if (one.form, one.text) == (Form.CALL, f"${CACHED.name}"))
            named = [Use(CACHE, *source_tree.literals_of(call)[:2]) for call in calls]
            yield from named or [Use(CACHE, None)]


def written(steps: Iterable[StepNode], kind: str) -> set[str]:
    """Return the names of the variables that the steps set, or of the caches that they fill."""
    if kind == CACHE:
        return {
            step.config.text("cache")
            for step in steps
            if step.capabilities.writes_store is Store.EXECUTION_CACHE
        }
    mappings = (
        step.config.expressions("set")
        for step in steps
        if step.capabilities.writes_store is Store.VARIABLES
    )
    return {name.removesuffix("[]") for mapping in mappings for name in mapping.items}


def expressions_in(value: object) -> Iterator[Expression]:
    """Yield the expressions in any setting."""
    parts: Iterable[object] = ()
    if isinstance(value, Expression):
        yield value
    elif isinstance(value, Config):
        parts = (*value.all_values(), value.named)
    elif isinstance(value, Member):
        parts = value.settings
    elif isinstance(value, Mapping):
        parts = value.values()
    elif isinstance(value, tuple | list):
        parts = value
    elif isinstance(value, Expressions | SortKey | StringTemplate | Template) and is_dataclass(
        value
    ):
        parts = [getattr(value, field.name) for field in fields(value)]
    for part in parts:
        yield from expressions_in(part)
