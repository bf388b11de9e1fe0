"""Recognize the rows of a table that are no records: further headers, totals and notes.

A row that certainly holds no data is skipped. A row that only looks so is invalid, so that it
becomes a dead letter.

Invariant: a verdict depends only on the file, and not on where reading has started.
"""

import re
from collections.abc import Sequence
from typing import Final

from molecule.data.rows.columns import Column
from molecule.formats.delimited.detection import is_number_or_date
from molecule.formats.delimited.table_layout import TableLayout
from molecule.formats.records import ReadOptions, UnreadableInput
from molecule.formats.totals_rows import ColumnSums, has_totals_label, may_be_totals, may_hold_sum

type TextRow = tuple[int, Sequence[str]]
"""A row's line and its fields."""

SKIPPED: Final = "skipped"
"""The verdict for a row that certainly holds no data. Any other verdict but "" is a reason."""
FOOTER_ROWS_MAX: Final = 4
"""The number of last rows that can be recognized as a footer."""
_SUBTOTALS: Final = frozenset(
    spelled(word)
    for word in ("subtotal", "grand total", "zwischensumme")
    for spelled in (str.lower, str.upper, str.title, str.capitalize)
)
_LABEL: Final = re.compile(
    r"\s*(?:(?:grand |sub-?)?totals?(?: .*)?|(?:zwischen)?summe(?: .*)?|sum|gesamt\w*|totaal|totale"
    r"|.+ (?:total|ergebnis)):?\s*",
    re.IGNORECASE,
)
_LABEL_WORDS: Final = (b"tota", b"sum", b"gesamt", b"ergebnis")
"""Each label contains one of these."""
_TOTALS_WORD: Final = re.compile(
    r"\b(?:(?:sub)?total[es]?|totaal|sum(?:me|ma|a)?|gesamt\w*|ergebnis|razem|toplam|celkem|итого"
    r"|всего)\b|合計|合计|総計|总计|합계",
    re.IGNORECASE,
)
"""Such a word only supports the evidence of a sum, because names of companies contain it too."""
_YEAR: Final = re.compile(r"\s*(?:19|20)\d\d\s*")
_DATE: Final = re.compile(r"\s*\d+([-/.])\d+\1\d|\s*\d{4}-\d\d\s*$")
_ADDRESS: Final = re.compile(r"\s*[^@\s]+@[^@\s]+\.\w+\s*")
_NOTE_CELLS_MAX: Final = 2
_NOTE_WORDS_MIN: Final = 3
_TYPED_ROWS_MIN: Final = 2
_TOTALS_FIX: Final = "if it is a record, set layout.footer_rows to 0"


def check_header(header: TextRow, sample: Sequence[TextRow], layout: TableLayout) -> None:
    """Raise `UnreadableInput` if the header has values like those of the rows below it."""
    if layout.is_header_stated or layout.columns or layout.kinds:
        return
    (line, names), value = header, ""
    if not any(map(_value_form, names)):
        return
    for at, name in enumerate(names):
        forms = [_value_form(row[at]) for _, row in sample if at < len(row) and row[at].strip()]
        form = _value_form(name)
        if not form and name.strip() and sum(map(bool, forms)) * 2 > len(forms):
            return  # A name above numbers shows a header.
        # Years and dates also name the columns of a pivot table, which hold other numbers.
        alike = (form, "year") if form == "number" else (form,)
        is_alike = sum(map(forms.count, alike)) * 2 > len(forms) or (not sample and form != "year")
        value = value or (name.strip() if form and is_alike else "")
    if value:
        raise UnreadableInput(
            f"line {line} should name the columns, but has a value such as {value[:40]!r}; if the "
            "file has no header, set layout.columns and `header: false`, and otherwise "
            "`header: true`"
        )


def _value_form(text: str) -> str:
    if is_number_or_date(text):
        return "year" if _YEAR.fullmatch(text) else "date" if _DATE.match(text) else "number"
    return "address" if "@" in text and _ADDRESS.fullmatch(text[:256]) else ""


class ExtraRows:
    """Judges the rows of one table. An empty name stands for a column without values."""

    def __init__(
        self,
        names: Sequence[str],
        sample: Sequence[TextRow],
        layout: TableLayout,
        options: ReadOptions,
    ) -> None:
        self._names = [folded_name(name) for name in names if name]
        self._width, self._first = len(names), next((at for at, n in enumerate(names) if n), 0)
        self._starts_with_text = any(
            kind == "text" and [folded_name(name)] == self._names[:1]
            for name, kind in layout.kinds.items()
        )
        self._sample = [row for row in sample if len(row[1]) >= len(self._names)]
        self._is_literal, self._warn = options.is_literal, options.report.warn
        self._finds_totals = layout.footer_rows != 0 and not options.is_literal
        spellings = (str, str.lower, str.upper, str.title)
        self.starts = {
            form.format(spelled(name))
            for name in filter(None, names)
            for spelled in spellings
            for form in ("{}", "\ufeff{}", '\ufeff"{}"')
        } | _SUBTOTALS
        """The first fields of the rows that `judge` must see, besides those with an empty field."""
        self._units_line = 0
        if layout.has_header and self._has_units_row(names, layout):
            self._units_line, (start, *_) = self._sample[0]
            self.starts.add(start)

    def judge(self, line: int, fields: Sequence[str]) -> str:
        """Return the verdict for a row anywhere in the table. Raises `UnreadableInput`."""
        if fields[0] and fields[0] not in self.starts and not _LABEL.fullmatch(fields[0]):
            return ""
        filled = [text for text in fields if text.strip()]
        if self._is_literal or not filled:
            return ""
        if len(filled) == len(self._names) and folded_name(filled[0]) in self._names:
            names = list(map(folded_name, filled))
            if len(names) == 1:
                return "the row repeats the header; if it is a record, give the column another name"
            if names == self._names:
                self._warn("rows that repeat the header were skipped")
                return SKIPPED
            if sorted(names) == sorted(self._names):
                raise UnreadableInput(
                    f"line {line} is another header, with the columns in another order; put each "
                    "table in a file of its own"
                )
        if line == self._units_line:
            return (
                "the row looks like a second header or a row of units; to skip it, set "
                "layout.first_row to the next row, with layout.columns and `header: false`"
            )
        if self._finds_totals and len(filled) > 1 and _LABEL.fullmatch(filled[0]):
            is_subtotal = filled[0] in _SUBTOTALS and all(map(is_number_or_date, filled[1:]))
            if is_subtotal or (may_be_totals(self._padded(fields)) and self._has_gap(line, fields)):
                return f"the row looks like a row of totals; {_TOTALS_FIX}"
        return ""

    def may_occur_in(self, columns: Sequence[Column]) -> bool:
        """Return False if `judge` would return "" for each of these rows, none of them first."""
        for at, column in enumerate(() if self._is_literal else columns):
            if column.is_arrow:
                from molecule.formats.delimited import _arrow_reading

                content, has_start, has_gap = _arrow_reading.summary(column, self.starts)
            else:
                content = "".join(column.values).encode(errors="replace")
                has_start, has_gap = not self.starts.isdisjoint(column.values), "" in column.values
            if has_start:
                return True
            has_word = self._finds_totals and any(map(content.lower().__contains__, _LABEL_WORDS))
            for row, text in enumerate(column.values if has_word else ()):
                if _LABEL.fullmatch(text):
                    fields = [one.values[row] for one in columns]
                    if not any(fields[:at]) and may_be_totals(fields):
                        return True
            if not has_gap:
                break
        return False

    def may_have_footer(self, tail: Sequence[TextRow]) -> bool:
        """Return False if `judge_footer` finds nothing in these rows, whatever precedes them."""
        if any(has_totals_label(fields) for _, fields in tail):
            return True
        if not self._is_literal and any(
            self._ends_table(tail, at)
            and (_has_totals_word(fields) or self._may_hold_sum(tail, at))
            for at, (_, fields) in enumerate(tail)
        ):
            return True
        rows = [self._padded(fields) for _, fields in tail]
        gaps = {at for row in rows for at, text in enumerate(row) if not text.strip()}
        above = self._above(tail[-1][0]) if gaps else []
        return any(row[at].strip() for row in above[:1] for at in gaps)

    def judge_footer(self, tail: Sequence[TextRow], sums: ColumnSums) -> dict[int, str]:
        """Return verdicts for the last rows, by line. `sums` has all rows before them."""
        if not self.may_have_footer(tail):
            return {}
        for at, (line, fields) in enumerate(tail):
            notes = tail[at + 1 :]
            if self._ends_table(tail, at) and (verdict := self._judge_totals(tail, at, sums)):
                return {line: verdict} | _note_verdicts(notes, len(notes) + 1)
            sums.add(fields, 0)
        for at, (line, _) in enumerate(() if self._is_literal else tail):
            if all(self._is_note(line, fields) for _, fields in tail[at:]):
                return _note_verdicts(tail[at:], len(tail) - at)
        return {}

    def _ends_table(self, tail: Sequence[TextRow], at: int) -> bool:
        """Return whether only notes can follow one of the last rows."""
        notes = tail[at + 1 :]
        return not (notes and self._is_literal) and all(
            _filled_count(note) <= _NOTE_CELLS_MAX and self._has_gap(tail[at][0], note)
            for _, note in notes
        )

    def _may_hold_sum(self, tail: Sequence[TextRow], at: int) -> bool:
        line, fields = tail[at]
        return may_hold_sum(self._padded(fields), self._summed(line, tail))

    def _summed(self, line: int, tail: Sequence[TextRow] = ()) -> list[Sequence[str]]:
        """Return the rows of the sample and of `tail` that are above `line`."""
        rows = dict((*self._sample, *tail))
        return [
            fields if len(fields) == self._width else self._padded(fields)
            for at, fields in rows.items()
            if at < line
        ]

    def _judge_totals(self, tail: Sequence[TextRow], at: int, sums: ColumnSums) -> str:
        line, fields = tail[at]
        has_label = has_totals_label(fields) and _filled_count(fields) > 1
        has_word = not self._is_literal and _has_totals_word(fields)
        is_sum = (
            not self._is_literal
            and self._may_hold_sum(tail, at)
            and sums.are_beyond_chance(self._padded(fields), self._summed(line), is_strict=has_word)
        )
        if (has_label or (has_word and is_sum)) and sums.are_in(fields):
            self._warn(f"line {line} holds the column totals and was skipped")
            return SKIPPED
        may_be = may_be_totals(self._padded(fields)) and self._has_gap(line, fields)
        is_likely = has_label or is_sum or (has_word and sums.has_any_in(fields))
        if not self._is_literal and (is_likely or (may_be and sums.are_in(fields, zero=False))):
            return (
                "the row looks like a row of totals; to skip it, set layout.footer_rows to "
                f"{len(tail) - at}; {_TOTALS_FIX}"
            )
        return ""

    def _is_note(self, line: int, fields: Sequence[str]) -> bool:
        """Return whether a row is a note, if the footer starts on `line`."""
        text = "".join(fields[self._first : self._first + 1])
        if _filled_count(fields) != 1 or not text.strip() or is_number_or_date(text):
            return False
        above = [row[self._first] for row in self._above(line)]
        if _is_prose(text):
            is_unlike = not all(map(_is_prose, above))
        else:  # A column that is declared as text can mix codes such as 4711 and A-7.
            is_unlike = not self._starts_with_text and all(map(is_number_or_date, above))
        return is_unlike and self._has_gap(line, fields)

    def _has_gap(self, line: int, fields: Sequence[str]) -> bool:
        """Return whether a row lacks a value that all first records above `line` have."""
        gaps = [at for at, text in enumerate(self._padded(fields)) if not text.strip()]
        above = self._above(line) if gaps else []
        return bool(above) and any(all(row[at].strip() for row in above) for at in gaps)

    def _above(self, line: int) -> list[Sequence[str]]:
        return [
            self._padded(fields)
            for at, fields in self._sample
            if at < line
            and at != self._units_line
            and not _LABEL.fullmatch(next(filter(None, fields), ""))
        ]

    def _padded(self, fields: Sequence[str]) -> Sequence[str]:
        return [*fields, *[""] * (self._width - len(fields))][: self._width]

    def _has_units_row(self, names: Sequence[str], layout: TableLayout) -> bool:
        """Return whether the first row has words in the columns where all others have numbers."""
        if len(self._sample) <= _TYPED_ROWS_MIN or any(map(is_number_or_date, self._sample[0][1])):
            return False
        first, *others = (self._padded(fields) for _, fields in self._sample)
        words = sum(
            first[at].strip() not in ("", *layout.nulls)
            and layout.kinds.get(name) != "text"
            and all(is_number_or_date(row[at]) for row in others)
            for at, name in enumerate(names)
        )
        lacks_key = not first[self._first].strip() and all(row[self._first] for row in others)
        return words > 1 or (words == 1 and lacks_key)


def _note_verdicts(notes: Sequence[TextRow], footer_rows: int) -> dict[int, str]:
    reason = (
        f"the row looks like a note; to skip it, set layout.footer_rows to {footer_rows}; "
        f"{_TOTALS_FIX}"
    )
    return {line: reason for line, _ in notes}


def _is_prose(text: str) -> bool:
    return len(text.split()) >= _NOTE_WORDS_MIN


def _has_totals_word(fields: Sequence[str]) -> bool:
    return any(_TOTALS_WORD.search(text[:100]) for text in fields)


def _filled_count(fields: Sequence[str]) -> int:
    return sum(bool(text.strip()) for text in fields)


def folded_name(name: str) -> str:
    """Return a name without what a second file's header may add, such as a byte order mark."""
    return name.strip().lstrip("\ufeff").strip('"').casefold()
