"""The `join` step: enrich documents from table rows or from other documents in the list."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext, Table
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import NOTHING, Expression, data_error, format_value
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError, invariant

_MATCHES_DEFAULT: Final = 100_000
_MATCHES_MAX: Final = 1_000_000


@step(
    "join",
    Spec(
        summary=(
            "Add fields to each document from matching rows of a lookup table, or from other "
            "input documents."
        ),
        fields={
            "by": Field.expression(
                "Expression for the join key of a document. A null or missing key matches nothing."
            ),
            "table": Field.table("Lookup table to join with.", required=False),
            "others": Field.expression(
                "Condition that selects the documents to join with, instead of a "
                "`table`. The selected documents are not output.",
                required=False,
            ),
            "on": Field.expression(
                "Expression for the join key of a row or of a document selected by "
                "`others`. Default: the first column with `table`, or the `by` "
                "expression with `others`.",
                required=False,
            ),
            "set": Field.mapping(
                "Document fields to write, as expressions over the matching row or document."
            ),
            "rows": Field.choice(
                "How to handle several matches: `each` outputs one document per match, "
                "`all` gives `set` the list of matches, and `one` fails.",
                ("each", "all", "one"),
                default="each",
            ),
            "missing": Field.choice(
                "Action for a document without a match: fail it, keep it unchanged or drop it.",
                ("fail", "keep", "drop"),
                default="fail",
            ),
            "max": Field.integer(
                "Maximum total number of matches across all input documents. Exceeding "
                "it is a `limit` error.",
                default=_MATCHES_DEFAULT,
                minimum=1,
                maximum=_MATCHES_MAX,
            ),
        },
        per="list",
        errors=(
            "`data`: no match or several matches where one is required. `limit`: more than "
            "`max` matches."
        ),
        example=Example(
            config="""
                type: join
                others: kind = "line"
                by: order
                rows: all
                set: {"articles[]": article}
            """,
            given=(
                {"kind": "head", "order": 7},
                {"kind": "line", "order": 7, "article": "A"},
                {"kind": "line", "order": 7, "article": "B"},
            ),
            gives=((None, {"kind": "head", "order": 7, "articles": ["A", "B"]}),),
        ),
    ),
)
class Join:
    """Joins documents in list order, with matches in the order of the table or list.

    With `rows: each`, every output gets a child id of its source document, even if there is only
    one match. A match therefore keeps its effect keys when another match is added after it.
    """

    def __init__(self, config: Config) -> None:
        self._by = config.expression("by")
        self._table = config.optional_text("table")
        self._others = config.optional_expression("others")
        self._on = config.optional_expression("on")
        self.sees_each = self._table is not None
        self._set = config.expressions("set")
        self._rows = config.text("rows")
        self._missing = config.text("missing")
        self._max = config.integer("max")
        self._index_cache: tuple[Table, dict[str, list[Any]]] | None = None
        """The table and its rows indexed by key. Cached, because indexing a large table takes a
        second.
        """
        if (self._table is None) == (self._others is None):
            raise InvalidConfig("join needs exactly one of table and others")

    def process_list(self, documents: Sequence[Document], context: StepContext) -> list[Emit]:
        """Emit the joined documents."""
        if self._others is None:
            indexes: Iterable[int] = range(len(documents))
            matches = self._table_index(context)
        else:
            names = context.names_of
            others = self._others
            is_other = [others.is_true(item, names(at)) for at, item in enumerate(documents)]
            indexes = [at for at, other in enumerate(is_other) if not other]
            other_indexes = (at for at, other in enumerate(is_other) if other)
            matches = _index_by_key(
                self._on or self._by,
                (
                    _Match(documents[at].value, documents[at].properties, names(at))
                    for at in other_indexes
                ),
            )
        remaining = self._max
        emitted: list[Emit] = []
        for index in indexes:
            document, names_here = documents[index], context.names_of(index)
            key = _evaluate_key(self._by, document.value, document.properties, names_here)
            rows = matches.get(key, []) if key is not None else []
            remaining -= len(rows)
            if remaining < 0:
                message = f"join: more than {self._max} matches (max)"
                raise StepError(message, error_class=ErrorClass.LIMIT, field="max")
            joined = self._join_document(document, key, rows, names_here)
            emitted.extend(Emit(None, item) for item in joined)
        return emitted

    def _table_index(self, context: StepContext) -> dict[str, list[Any]]:
        name = self._table or ""
        invariant(name in context.tables, "a table that passed validation is missing", table=name)
        table, on = context.tables[name], self._on
        if self._index_cache is not None and self._index_cache[0] is table:
            return self._index_cache[1]
        if on is None:
            matches = {key: [row] for key, row in table.rows.items()}
        else:
            rows = table.rows.values()
            matches = _index_by_key(on, (_Match(row, {}, context.names) for row in rows))
        # Do not cache if `on` may call a function: any function, even a user's, can read the time.
        if on is None or "$" not in on.source:
            self._index_cache = table, matches
        return matches

    def _join_document(
        self, document: Document, key: str | None, rows: list[Any], names: Names
    ) -> Iterator[Document]:
        if not rows:
            if self._missing == "fail":
                reason = "it has no key" if key is None else f"nothing matches {key!r}"
                raise data_error(f"by: document {document.id}: {reason}", field="by")
            if self._missing == "keep":
                yield document
            return
        if self._rows == "one" and len(rows) > 1:
            message = (
                f"rows: document {document.id}: expected one match for {key!r}, found {len(rows)}"
            )
            raise data_error(message, field="rows")
        if self._rows == "each":
            for at, row in enumerate(rows):
                yield document.child(at, self._merged_fields(document, row, names))
        else:
            matched = rows if self._rows == "all" else rows[0]
            yield document.with_value(self._merged_fields(document, matched, names))

    def _merged_fields(self, document: Document, matched: Any, names: Names) -> dict[str, Any]:
        fields = document.fields
        if fields is None:
            raise data_error(
                "set: cannot write fields, because the document is not an object", field="set"
            )
        return {**fields, **self._set.of(matched, document.properties, names)}


@dataclass(frozen=True, slots=True)
class _Match:
    """A candidate for the join, with the context in which its expressions are evaluated."""

    value: Any
    properties: Mapping[str, Any]
    names: Names


def _index_by_key(on: Expression, candidates: Iterable[_Match]) -> dict[str, list[Any]]:
    matches: dict[str, list[Any]] = {}
    for item in candidates:
        key = _evaluate_key(on, item.value, item.properties, item.names)
        if key is not None:
            matches.setdefault(key, []).append(item.value)
    return matches


def _evaluate_key(
    expression: Expression, value: Any, properties: Mapping[str, Any], names: Names
) -> str | None:
    """Return the key as a string, so that 7 matches "7".

    Returns None for a missing value, null or an empty string.
    """
    key = expression.of(value, properties, names)
    match key:
        case bool():
            return "true" if key else "false"
        case int():
            return str(key)
        case str():
            return key or None
        case _ if key is NOTHING or key is None:
            return None
        case _:
            where = expression.field
            message = (
                f"{where}: {expression.source} must return a string, but returned "
                f"{format_value(key)}"
            )
            raise data_error(message, field=where)
