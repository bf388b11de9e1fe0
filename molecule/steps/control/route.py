"""The `route` step: choose one of several paths for each document."""

from collections.abc import Callable
from fnmatch import fnmatchcase
from itertools import repeat
from typing import Final

from molecule.component.batches.contract import RowsOutcome
from molecule.component.batches.decimal_keys import decimal_key, instant_key, number_key, value_keys
from molecule.component.batches.mapping import column_keys, evaluate_column
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.data_flow import FILTERS
from molecule.component.field_changes import FieldChanges
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import Expression
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig, StepError

_Key = tuple[str, str | None]
"""The result of `by` as a string, and its one spelling if it is a number or a timestamp."""
_NO_KEY: Final[_Key] = ("", None)
_Matcher = Expression | Callable[[_Key], bool]
"""A condition on the document, or a test of its key."""


@step(
    "route",
    Spec(
        title="Switch",
        icon="git-fork",
        search_terms=("case", "if", "router"),
        summary=(
            "Send each document down the first matching path, or down `default` if none matches."
        ),
        fields={
            "by": Field.expression(
                "Expression for the string that each path's `is` and `like` are compared with.",
                required=False,
            )
        },
        named_paths="paths",
        path_fields={
            "is": Field.texts(
                "Values of `by` that select this path. Numbers and timestamps compare by value.",
                required=False,
            ),
            "like": Field.texts(
                "Patterns for `by` that select this path; `*` matches any characters.",
                required=False,
            ),
            "if": Field.expression("Condition that selects this path.", required=False),
        },
        paths=("default",),
        example=Example(
            config="""
                type: route
                by: country
                paths:
                  union: {is: [DE, FR], steps: [{id: near, type: log, message: near}]}
                  kingdom: {like: GB-*, steps: [{id: over, type: log, message: over the sea}]}
                  heavy: {if: kilos > 100, steps: [{id: ship, type: log, message: by ship}]}
            """,
            given=(
                {"country": "FR", "kilos": 1},
                {"country": "GB-SCT", "kilos": 1},
                {"country": "US", "kilos": 200},
                {"country": "US", "kilos": 2},
            ),
            gives=(
                ("union", {"country": "FR", "kilos": 1}),
                ("kingdom", {"country": "GB-SCT", "kilos": 1}),
                ("heavy", {"country": "US", "kilos": 200}),
                (None, {"country": "US", "kilos": 2}),
            ),
        ),
    ),
)
class Route(CoreCapabilities, standard=True):
    """Routes documents to named paths. Without `default`, unmatched documents pass unchanged."""

    data_flow = FILTERS
    purpose = Purpose.SELECT
    is_quick = True
    fallback_path = "default"
    only_routes = True
    keeps_values = True
    field_changes = FieldChanges(selects=True)

    def __init__(self, config: Config) -> None:
        self._by = config.optional_expression("by")
        self._paths = [
            (name, _build_matcher(name, path, config)) for name, path in config.named.items()
        ]
        self._needs_key = any(path.has("is") or path.has("like") for path in config.named.values())
        self._default = "default" if config.has_path("default") else None

    def process(self, document: Document, context: StepContext) -> Emit:
        """Emit the document to the first matching path, in the order of the definition."""
        key = _key(self._by, document, context.names) if self._by and self._needs_key else _NO_KEY
        for name, matches in self._paths:
            if (
                matches.is_true(document, context.names)
                if isinstance(matches, Expression)
                else matches(key)
            ):
                return Emit(name, document)
        return Emit(self._default, document)

    def process_rows(self, rows: Rows, context: StepContext) -> RowsOutcome:
        """Route a batch by column. A condition sees only the rows that no earlier path took."""
        keys, errors = (
            _keys(self._by, rows, context.names) if self._by and self._needs_key else ([], {})
        )
        choices = [self._default] * rows.count
        left = [index for index in range(rows.count) if index not in errors]
        for name, matches in self._paths:
            if not left:
                break
            if isinstance(matches, Expression):
                part = rows if len(left) == rows.count else rows.take(left)
                holds = matches.condition_over(part, rows.properties, context.names)
                errors |= {left[index]: error for index, error in holds.errors.items()}
                results = holds.values
            else:
                remaining = list(map(keys.__getitem__, left))
                by_key = {key: matches(key) for key in set(remaining)}
                results = list(map(by_key.__getitem__, remaining))
            for index, result in zip(left, results, strict=True):
                if result is True:
                    choices[index] = name
            left = [index for index, result in zip(left, results, strict=True) if result is False]
        return RowsOutcome.routed(rows, choices, errors)


def _key(by: Expression, document: Document, names: Names) -> _Key:
    value, declared = by.typed(document, names)
    number = str(value) if type(value) is int else number_key(value, declared) or instant_key(value)
    return by.as_text(value if isinstance(value, str) else number or value), number


def _keys(by: Expression, rows: Rows, names: Names) -> tuple[list[_Key], dict[int, StepError]]:
    column, failed = evaluate_column(by, rows, names)
    if numbers := value_keys(column):
        pairs = zip(column.values, numbers, strict=True)
        column = Column([one if isinstance(one, str) else number or one for one, number in pairs])
    texts, errors = column_keys(by, column, failed)
    cells = zip(texts, column.values, numbers or repeat(None), strict=False)
    return [(text, text if type(value) is int else key) for text, value, key in cells], errors


def _build_matcher(name: str, path: Config, config: Config) -> _Matcher:
    selectors = [
        field for field in ("is", "like", "if") if path.has(field) and path.anything(field)
    ]
    if len(selectors) != 1:
        raise InvalidConfig(f"paths.{name}: needs exactly one of is, like and if")
    if selectors == ["if"]:
        return path.expression("if")
    if not config.has("by"):
        raise InvalidConfig(f"by is missing: paths.{name}.{selectors[0]} requires it")
    if selectors == ["is"]:
        texts = frozenset(path.texts("is"))
        numbers = frozenset(decimal_key(one) or instant_key(one) or one for one in texts)
        return lambda key: key[0] in texts or key[1] in numbers
    patterns = path.texts("like")
    return lambda key: any(fnmatchcase(key[0], pattern) for pattern in patterns)
