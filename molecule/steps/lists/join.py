"""The `join` step: enrich documents from a table, a second source or others in the list."""

import re
from collections.abc import Collection, Iterator
from copy import copy
from itertools import groupby, islice
from operator import itemgetter
from typing import Any, Final

from molecule.component.batches import external_sort
from molecule.component.batches.contract import LongList
from molecule.component.batches.decimal_keys import decimal_key, instant_key, value_keys
from molecule.component.batches.external_sort import ExternalSort
from molecule.component.batches.list_step import BatchListStep, reject_rows
from molecule.component.batches.mapping import evaluate_column, names_for
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import StepContext, Table
from molecule.component.data_flow import DataFlow, Extent, Records
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, FieldKind, Spec
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import NOTHING, Expression, data_error, format_value
from molecule.expression.names import Names
from molecule.formats.reading import MEMORY_LIMIT
from molecule.model.document import Document, source_id_part
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError, invariant
from molecule.model.types.field_types import shared_type, unnest
from molecule.steps.lists.join_diagnosis import PADDING_WARNING, SAMPLE_MAX, no_match_warning

_MATCHES_DEFAULT: Final = 100_000
_MATCHES_MAX: Final = 1_000_000_000
_DIAGNOSED_TABLE_ROWS_MAX: Final = 10_000
_FIXED_WIDTH: Final = re.compile(r"(?i)(bpchar|n?char|character)(\(\d+\))?")
_ANY_PADDING: Final = "\0"
"""Ends the second part of a key of the type `char(n)`, and stands for any trailing spaces."""
_OTHER, _DOCUMENT = range(2)
"""The sides of a join, in the order in which the records of a key are sorted."""
_Key = tuple[str, str]
"""A key in its one spelling without trailing spaces, and the string that only its equal or a typed
value matches. That string is empty for a number or a timestamp.
"""
_Index = dict[str, list[tuple[str, "_Match"]]]
"""The rows of a table by the first part of their key, each with the second part."""
_Match = tuple[str, Any]
"""The nested field types and the value of a matching row or document."""


@step(
    "join",
    Spec(
        title="Join",
        icon="combine",
        search_terms=("merge", "enrich", "two sources"),
        summary=(
            "Add fields to each document from matching rows of a second source, a table or other "
            "inputs."
        ),
        fields={
            "by": Field.expression(
                "Expression for the join key of a document. A null or missing key matches nothing. "
                "The steps on the `source` path read the second source, whose key is `on`."
            ),
            "table": Field.table(
                "Lookup table of the repository to join with, instead of a `source`. To join with "
                "a database table or a file, read it in the `source`.",
                required=False,
            ),
            "others": Field.expression(
                "Condition that selects the documents to join with, instead of a `source` or a "
                "`table`. The selected documents are not output, but see `unmatched_others`.",
                required=False,
            ),
            "on": Field.expression(
                "Expression for the join key of the other side, such as a row of the `source`. "
                "Default: the first column with `table`, or else the `by` expression. With a "
                "`source`, trailing spaces are ignored if either key has the SQL type `char(n)`.",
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
                "Action for a document without a match: fail it, keep it unchanged or drop it. "
                "If nothing matches at all, `keep` and `drop` give the warning `unmatched_keys`. "
                "So does any key that fails to match only because of trailing spaces.",
                ("fail", "keep", "drop"),
                default="fail",
            ),
            "unmatched_others": Field.choice(
                "Action for a document selected by `others` that matched nothing: `keep` outputs "
                "it unchanged, after the joined documents. With `missing: keep`, that is a full "
                "outer join.",
                ("drop", "keep"),
                default="drop",
            ),
            "max": Field(
                FieldKind.INTEGER,
                "Maximum total number of matches across all input documents. Exceeding "
                "it is a `limit` error. Default: 100,000, and no limit for a long list.",
                required=False,
                minimum=1,
                maximum=_MATCHES_MAX,
            ),
        },
        per="list",
        has_source=True,
        errors=(
            "`data`: no match or several matches where one is required. `limit`: more than "
            "`max` matches. `permanent` with the code `incomplete`: the `source` lacks rows. "
            "`permanent`: `on` is not set, and no row of the `source` has the key of `by`."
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
class Join(BatchListStep, CoreCapabilities, standard=True):
    """Joins documents in list order, with matches in the order of the table or list.

    With `rows: each`, every output gets a child id of its source document, even if there is only
    one match. A match therefore keeps its effect keys when another match is added after it.
    """

    purpose = Purpose.MATCH
    is_quick = True
    drops_unmatched = True

    def __init__(self, config: Config) -> None:
        self._by = config.expression("by")
        self._table = config.optional_text("table")
        self._others = config.optional_expression("others")
        self._on = config.optional_expression("on")
        self.sees_each = self._table is not None
        self._set = config.expressions("set")
        self._rows = config.text("rows")
        self._missing = config.text("missing")
        self._max = config.integer("max") if config.has("max") else None
        self._keeps_others = config.text("unmatched_others") == "keep"
        self._index_cache: tuple[Table, _Index] | None = None
        """The table and its rows indexed by key. Cached, because indexing a large table takes a
        second.
        """
        self._has_source = has_source = config.has_path("source")
        # Joins with `table` or `others` have always compared the padding too.
        self._agree = _agree if has_source else _agree_with_padding
        if (self._table is not None) + (self._others is not None) + has_source != 1:
            raise InvalidConfig("join needs exactly one of table and others, or else a source")
        if self._keeps_others and has_source:
            raise InvalidConfig(
                "unmatched_others: keep needs others; to keep every row of the source, swap the "
                "two sides and set missing: keep"
            )
        if self._keeps_others and self._others is None:
            raise InvalidConfig("unmatched_others: keep needs others; it does not apply to a table")
        records = Records.SPLITS if self._rows == "each" else Records.FILTERS
        self.data_flow = DataFlow(
            Extent.AS_INPUT,
            Records.MERGES if self._table is None else records,
            reads=("by",),
            reads_document=self._table is None,
            sets=tuple(name.removesuffix("[]") for name in self._set.items),
        )

    def reading(self, path: str) -> Join:
        """Return this join for a list that includes the output of the `source` at `path`."""
        join = copy(self)
        join.source_mark = f".{source_id_part(path)}"
        return join

    def process_long_list(self, source: LongList) -> Iterator[Rows | Document]:
        """Join the documents in order, after finding their matches if those are in the list."""
        unmatched = ExternalSort(source.spill)
        table: _Index | None = None
        matches, misses_padded = (
            self._match_others(source, unmatched) if self._table is None else ((), False)
        )
        in_order = iter(matches)
        default = max(_MATCHES_DEFAULT, source.count) if source.is_in_memory else None
        count = documents = matched = 0
        sample: list[_Key] = []
        context: StepContext | None = None
        for batch in source.batches():
            if context is None and misses_padded:
                source.context(batch).log(PADDING_WARNING)
            context = source.context(batch)
            if self._table is None:
                _, batch, _ = self._sides(batch, context.names)  # noqa: PLW2901
            elif table is None:
                table = self._table_index(context)
            keys, errors = self._keys(self._by, batch, context.names)
            documents += len(keys) - len(errors)
            sample += islice(filter(None, keys), SAMPLE_MAX - len(sample))
            for index, (document, key) in enumerate(zip(batch.documents(), keys, strict=True)):
                if index in errors:
                    source.reject(document, errors[index])
                    continue
                rows: list[_Match] = []
                if key is not None and table is None:
                    rows = next(in_order)[1]
                elif key is not None and table is not None:
                    similar = table.get(key[0], ())
                    rows = [row for text, row in similar if self._agree(text, key[1])]
                    if similar and not (rows or misses_padded):
                        misses_padded = self._misses_padded([key[1]], [x for x, _ in similar])
                        if misses_padded:
                            context.log(PADDING_WARNING)
                count += len(rows)
                matched += bool(rows)
                _check_count(count, self._max or default)
                names = names_for(document, batch, context.names)
                try:
                    joined = list(self._join_document(document, key and _text(key), rows, names))
                except StepError as error:
                    source.reject(document, error)
                else:
                    yield from joined
        yield from unmatched.documents()
        if context is None:
            return
        context.log(f"{matched:,} of {documents:,} documents matched")
        # A single message that a lookup table lacks is no sign of a wrong key.
        is_suspect = not matched and documents >= (1 if self._has_source else 2)
        if is_suspect and self._missing != "fail" and not misses_padded:
            self._warn_unmatched(source, context, table, sample)

    def _misses_padded(self, texts: Collection[str], other_texts: Collection[str]) -> bool:
        """Return whether a key lacks a match only because of trailing spaces."""
        unmatched = (x for x in texts if not any(self._agree(x, other) for other in other_texts))
        return any(
            _agree(text.rstrip(" "), other.rstrip(" "))
            for text in unmatched
            for other in other_texts
        )

    def _warn_unmatched(
        self, source: LongList, context: StepContext, table: _Index | None, sample: list[_Key]
    ) -> None:
        """Log the likely cause of a join without matches, unless the other side is empty."""
        keys = map(_text, sample)
        if table is not None:
            if context.tables[self._table or ""].rows:
                texts = (text for rows in table.values() for text, _ in rows)
                first = islice(texts, _DIAGNOSED_TABLE_ROWS_MAX)
                context.log(no_match_warning(keys, first, f"the table {self._table}"))
        elif any(True for _ in self._other_keys(source)):
            others = map(_text, filter(None, self._other_keys(source)))
            side = "the source" if self._has_source else "the documents that `others` selects"
            context.log(no_match_warning(keys, others, side))

    def _other_keys(self, source: LongList) -> Iterator[_Key | None]:
        for rows in source.batches():
            names = source.context(rows).names
            yield from self._keys(self._on or self._by, self._sides(rows, names)[0], names)[0]

    def _keys(
        self, expression: Expression, rows: Rows, names: Names
    ) -> tuple[list[_Key | None], dict[int, StepError]]:
        return _keys(expression, rows, names, ignores_padding=self._has_source)

    def _sides(self, rows: Rows, names: Names) -> tuple[Rows, Rows, dict[int, StepError]]:
        """Return the rows of the other side, the remaining rows, and the errors by row."""
        errors: dict[int, StepError] = {}
        if self._others is None:
            is_other = [self.source_mark in name for name in rows.document_ids()]
        else:
            holds = self._others.condition_over(rows, rows.properties, names)
            is_other, errors = holds.values, holds.errors
        others, rest = (rows.where([value is side for value in is_other]) for side in (True, False))
        return others, rest, errors

    def _match_others(self, source: LongList, unmatched: ExternalSort) -> tuple[ExternalSort, bool]:
        """Return the position and the matches of each document that has a key.

        The second result is whether a key lacks a match only because of trailing spaces.
        """
        by_key, other_bytes = self._sort_by_key(source)
        count_max = MEMORY_LIMIT.bytes_max // 2 // external_sort.memory_bytes(1, other_bytes)
        matches, misses_padded = ExternalSort(source.spill), False
        for key, records in groupby(by_key, itemgetter(0)):
            others: list[external_sort.Record] = []
            by_text: dict[str, list[Any]] = {}
            has_mismatch = False
            for record in records:
                if record[1] == _DOCUMENT:
                    if (values := by_text.get(text := record[3])) is None:
                        values = by_text[text] = [
                            one[-2:] for one in others if self._agree(one[3], text)
                        ]
                        has_mismatch |= len(values) < len(others)
                    matches.add(((record[2], values),), other_bytes * len(values))
                elif not key:
                    unmatched.add(((record[2], *record[4:]),), other_bytes)
                elif len(others) < count_max:
                    others.append(record)
                else:
                    raise StepError(
                        f"join: the documents of the other side with the key {key!r} do not fit "
                        "into memory (worker_memory_bytes_max); aggregate them first",
                        error_class=ErrorClass.LIMIT,
                        error_code="long_list",
                    )
            if has_mismatch and not misses_padded:
                texts = {one[3] for one in others}
                misses_padded = self._misses_padded(by_text, texts) or self._misses_padded(
                    texts, by_text
                )
            if self._keeps_others:
                left = (x for x in others if not any(self._agree(x[3], text) for text in by_text))
                unmatched.add(((one[2], *one[4:]) for one in left), other_bytes)
        return matches, misses_padded

    def _sort_by_key(self, source: LongList) -> tuple[ExternalSort, int]:
        """Return a record for each document of both sides, and the mean size of the others."""
        records = ExternalSort(source.spill)
        position = other_count = other_bytes = 0
        may_lack_on = self._has_source and self._on is None
        for rows in source.batches():
            names, row_bytes = source.context(rows).names, source.row_bytes(rows)
            others, documents, errors = self._sides(rows, names)
            reject_rows(source, rows, errors)
            keys, errors = self._keys(self._on or self._by, others, names)
            reject_rows(source, others, errors)
            if may_lack_on and len(others):
                values = evaluate_column(self._by, others, names)[0].values
                may_lack_on = all(value is NOTHING for value in values)
            fields = zip(keys, *external_sort.document_fields(others), strict=True)
            records.add(
                (
                    (key[0] if key else "", _OTHER, at, key[1] if key else "", *document)
                    for at, (key, *document) in enumerate(fields, other_count)
                    if key or (self._keeps_others and at - other_count not in errors)
                ),
                row_bytes,
            )
            other_count += len(others)
            other_bytes += len(others) * row_bytes
            keys, _ = self._keys(self._by, documents, names)
            numbered = enumerate(keys, position)
            records.add(((key[0], _DOCUMENT, at, key[1]) for at, key in numbered if key), 0)
            position += len(keys)
        if may_lack_on and other_count and position:
            raise StepError(
                f"on: is not set, and no row of the source has `{self._by.source}`, the key of "
                "`by`; set `on` to the key of the source's rows",
                error_class=ErrorClass.PERMANENT,
                field="on",
            )
        return records, other_bytes // max(other_count, 1)

    def _table_index(self, context: StepContext) -> _Index:
        name = self._table or ""
        invariant(name in context.tables, "a table that passed validation is missing", table=name)
        table, on = context.tables[name], self._on
        if self._index_cache is not None and self._index_cache[0] is table:
            return self._index_cache[1]
        matches = _index_by_key(on, table, context.names)
        # Do not cache if `on` may call a function: any function, even a user's, can read the time.
        if on is None or "$" not in on.source:
            self._index_cache = table, matches
        return matches

    def _join_document(
        self, document: Document, key: str | None, rows: list[_Match], names: Names
    ) -> Iterator[Document]:
        if not rows:
            if self._missing == "fail":
                reason = "it has no key" if key is None else f"nothing matches {key!r}"
                raise data_error(
                    f"by: document {document.id}: {reason}",
                    field="by",
                    table=key and self._table,
                    key=key,
                )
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
                merged = self._merged(document, row, names)
                yield document.child(at, merged.value, merged.types)
        elif self._rows == "all":
            types, values = zip(*rows, strict=True)
            yield self._merged(document, (shared_type(types, values), list(values)), names)
        else:
            yield self._merged(document, rows[0], names)

    def _merged(self, document: Document, match: _Match, names: Names) -> Document:
        if document.fields is None:
            raise data_error(
                "set: cannot write fields, because the document is not an object", field="set"
            )
        matched = document.with_value(match[1], unnest(match[0]))
        return document.with_fields(*self._set.typed(matched, names))


def _index_by_key(on: Expression | None, table: Table, names: Names) -> _Index:
    matches: _Index = {}
    for first, row in table.rows.items():
        if (text := _as_key(on, on.of(row, {}, names)) if on else first) is not None:
            matches.setdefault(_shortest(text), []).append((text, ("", row)))
    return matches


def _shortest(text: str) -> str:
    text = text.rstrip(" ") or text
    is_padded = "." in text or text.startswith(("0", "-0"))
    return instant_key(text) or (is_padded and decimal_key(text)) or text


def _agree(text: str, other: str) -> bool:
    """Return whether two keys with the same first part match, given their second parts."""
    if text == other or not text or not other:
        return True
    is_padded = _ANY_PADDING in (text[-1], other[-1])
    return is_padded and text.rstrip(f" {_ANY_PADDING}") == other.rstrip(f" {_ANY_PADDING}")


def _agree_with_padding(text: str, other: str) -> bool:
    """Like `_agree`, but a typed value does not match a string with trailing spaces."""
    return text == other or not ((text and other) or (text or other).endswith(" "))


def _text(key: _Key) -> str:
    return key[1].removesuffix(_ANY_PADDING) or key[0]


def _check_count(count: int, limit: int | None) -> None:
    if limit is not None and count > limit:
        message = f"join: more than {limit} matches (max)"
        raise StepError(message, error_class=ErrorClass.LIMIT, field="max")


def _keys(
    expression: Expression, rows: Rows, names: Names, *, ignores_padding: bool
) -> tuple[list[_Key | None], dict[int, StepError]]:
    """Return each row's key, which is None if it has none or fails, and the errors by row."""
    if not len(rows):
        return [], {}
    column, failed = evaluate_column(expression, rows, names)
    keys: list[_Key | None] = []
    errors = dict(failed)
    numbers = value_keys(column)
    types = list(column.value_types()) if ignores_padding else []
    fixed_width = set(filter(_FIXED_WIDTH.fullmatch, set(types)))
    for index, value in enumerate(column.values):
        if numbers and (number := numbers[index]):
            keys.append((number, ""))
            continue
        try:
            text = _as_key(expression, value)
        except StepError as error:
            text, errors[index] = None, error
        if text is None:
            keys.append(None)
        elif type(value) is int:
            keys.append((text, ""))
        elif fixed_width and types[index] in fixed_width:
            text = text.rstrip(" ")
            keys.append((_shortest(text), text + _ANY_PADDING) if text else None)
        else:
            keys.append((_shortest(text), text))
    return keys, errors


def _as_key(expression: Expression, key: Any) -> str | None:
    """Return the key as a string, so that 7 matches "7".

    Returns None for a missing value, null or an empty string.
    """
    match key:
        case bool():
            return "true" if key else "false"
        case int():
            return str(key)
        case float():
            return decimal_key(key)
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
