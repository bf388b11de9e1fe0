"""Recognize the rows of a table that are no records: further headers, totals, trailers and notes.

A row that certainly holds no data is skipped. A row that only looks so is invalid, so that it
becomes a dead letter.

Invariant: a verdict depends only on the file, and not on where reading has started.
"""

import re
from collections.abc import Callable, Sequence
from functools import cached_property
from typing import Final

from molecule.data.rows.columns import Column
from molecule.formats.delimited.detection import is_number_or_date
from molecule.formats.delimited.notation_evidence import DATE_SHAPE, shapes
from molecule.formats.delimited.row_forms import (
    DIGIT,
    END_WORD,
    LABEL,
    LABEL_WORDS,
    RULE_STARTS,
    folded_name,
    is_rule,
    is_word,
    may_be_subtotal,
)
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
_LABEL_COLUMNS_MAX: Final = 2
_RULE_BYTES: Final = tuple(map(str.encode, RULE_STARTS))
_SIGNS_MIN: Final = 2
"""A record can have one sign of a header or a trailer by chance, or through a mistyped value."""
_NUMBER_BYTES: Final = b"0123456789.,+-/:TZ "
_TOTALS_FIX: Final = "if it is a record, set layout.footer_rows to 0"
_SUBTOTAL: Final = f"the row looks like a row of totals; {_TOTALS_FIX}"


def another_table(line: int) -> UnreadableInput:
    """Return the error for a table that starts on `line`."""
    return UnreadableInput(
        f"line {line} starts another table; to read it and skip the lines above, set "
        "layout.first_row to the line of its header; to skip it, set layout.footer_rows to its "
        "number of rows; if its rows are records of the first table, set layout.footer_rows to 0"
    )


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
        self._sample = [
            row for row in sample if len(row[1]) >= len(self._names) and not is_rule(row[1])
        ]
        self._nulls, self._finds_footer = layout.nulls, layout.footer_rows is None
        self._is_literal, self._warn = options.is_literal, options.report.warn
        self._finds_totals = layout.footer_rows != 0 and not options.is_literal
        spellings = (str, str.lower, str.upper, str.title)
        self._starts = {
            form.format(spelled(name))
            for name in filter(None, names)
            for spelled in spellings
            for form in ("{}", "\ufeff{}", '\ufeff"{}"')
        } | _SUBTOTALS
        self._units_line = 0
        if layout.has_header and self._has_units_row(names, layout):
            self._units_line, (start, *_) = self._sample[0]
            self._starts.add(start)
        self._amounts, self._labels = self._telling_columns() if self._finds_totals else ([], [])
        """A column in which a header would have a word, and those that can label a subtotal."""
        self._labels_end = max(self._labels, default=-1) + 1

    def _telling_columns(self) -> tuple[list[int], list[int]]:
        rows = [self._padded(fields) for at, fields in self._sample if at != self._units_line]
        # A few rows suffice, and the first ones precede any second table.
        columns = list(zip(*rows[:_TYPED_ROWS_MIN], strict=True))
        numeric = [at for at, texts in enumerate(columns) if any(map(is_number_or_date, texts))]
        full = [at for at in numeric if all(map(is_number_or_date, columns[at]))]
        texts = [at for at in range(max(numeric, default=0)) if at not in full]
        return full[:1], sorted({self._first, *texts[:_LABEL_COLUMNS_MAX]})

    def may_be_extra(self, fields: Sequence[str]) -> bool:
        """Return False if `judge` would return "" for a row."""
        first = fields[0]
        if "" in fields or first in self._starts or first[:2] in RULE_STARTS:
            return True
        for at in self._amounts:
            return at < len(fields) and not "0" <= fields[at][-1] <= "9"
        return False

    def judge(self, line: int, fields: Sequence[str]) -> str:
        """Return the verdict for a row anywhere in the table. Raises `UnreadableInput`."""
        filled = [text for text in fields if text.strip()]
        if self._is_literal or not filled:
            return ""
        if self._finds_totals and is_rule(fields):
            self._warn("rows of dashes were skipped")
            return SKIPPED
        is_usual = fields[0] and fields[0] not in self._starts
        if is_usual and not LABEL.fullmatch(fields[0]):
            self._check_other_header(line, fields)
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
        if self._is_plain_subtotal(line, fields):
            return _SUBTOTAL
        self._check_other_header(line, fields)
        return ""

    def _is_plain_subtotal(self, line: int, fields: Sequence[str]) -> bool:
        """Return whether a row's label and gaps show totals, whatever its numbers are."""
        filled = [text for text in fields if text.strip()]
        if not (self._finds_totals and len(filled) > 1 and LABEL.fullmatch(filled[0])):
            return False
        is_subtotal = filled[0] in _SUBTOTALS and all(map(is_number_or_date, filled[1:]))
        return is_subtotal or (may_be_totals(self._padded(fields)) and self._has_gap(line, fields))

    def _check_other_header(self, line: int, fields: Sequence[str]) -> None:
        if self._is_other_header(line, fields):
            raise another_table(line)

    def _is_other_header(self, line: int, fields: Sequence[str]) -> bool:
        """Return whether a row has only names, and two are the header's or stand among numbers."""
        if not self._finds_totals or len(fields) > self._width + 1:
            return False
        fields = self._padded(fields)
        if fields[0] not in self._starts and not any(is_word(fields[at]) for at in self._amounts):
            return False
        cells = {at: text for at, text in enumerate(fields) if text.strip()}
        names = set(map(folded_name, cells.values()))
        if len(names) < len(cells) or any(map(is_number_or_date, names)):
            return False
        above = self._above(line)
        signs = sum(
            folded_name(text) in self._names
            or (
                is_word(text)
                and not (_is_prose(text) or text.strip() in self._nulls)
                and len(above) >= _TYPED_ROWS_MIN
                and all(DIGIT.search(row[at]) for row in above)
            )
            for at, text in cells.items()
        )
        return signs >= _SIGNS_MIN

    def label_of(self, fields: Sequence[str]) -> int | None:
        """Return the index of a row's label, if the sums decide whether it is a subtotal."""
        text = " ".join(fields[: self._labels_end]).lower()
        if "tota" in text or "sum" in text or "gesamt" in text or "ergebnis" in text:
            for at in self._labels:
                if may_be_subtotal(fields, at):
                    return at
        return None

    def add(self, line: int, fields: Sequence[str], size_bytes: int, sums: ColumnSums) -> str:
        """Add the next row to `sums` if it is a record. Return the verdict for a subtotal."""
        if (at := self.label_of(fields)) is not None:
            is_sum = sums.are_group_in(["" if n <= at else text for n, text in enumerate(fields)])
            if is_sum or self._is_plain_subtotal(line, fields):
                sums.end_group()
                return _SUBTOTAL
        first = fields[0] if fields else ""
        is_skipped = (not first or first in self._starts or first[:2] in RULE_STARTS) and (
            is_rule(fields) or [folded_name(text) for text in fields if text] == self._names
        )
        if not is_skipped or self._is_literal:
            sums.add(fields, size_bytes)
        return ""

    def may_occur_in(self, columns: Sequence[Column], line: int) -> bool:
        """Return False if these rows, which start on `line`, are all records. None is the first."""
        is_leading = not self._is_literal
        for at, column in enumerate(columns):
            if not (is_leading or at in self._labels or at in self._amounts):
                continue
            content, has_gap = _summary(column)
            # Most first columns hold only numbers, which spares all searches for words.
            has_text = not is_leading or bool(content.translate(None, _NUMBER_BYTES))
            if is_leading and (has_text or self._has_numeric_start) and self._has_start(column):
                return True
            suspects: list[Callable[[str], object]] = []
            if self._finds_totals and has_text:
                has_labels = is_leading or at in self._labels
                if has_labels and any(map(content.lower().__contains__, LABEL_WORDS)):
                    suspects.append(LABEL.fullmatch)
                if at in self._amounts and _has_word(column, content):
                    suspects.append(is_word)
            rules = (one for one in _RULE_BYTES if one[0] in content)
            if self._finds_totals and is_leading and any(map(content.__contains__, rules)):
                suspects.append(lambda text: text.startswith(RULE_STARTS))
            for is_suspect in suspects:
                texts = set(filter(is_suspect, set(column.values)))
                for row, text in enumerate(column.values if texts else ()):
                    if text in texts and self._is_doubtful(
                        line + row, [one.values[row] for one in columns]
                    ):
                        return True
            is_leading = is_leading and has_gap
        return False

    @cached_property
    def _has_numeric_start(self) -> bool:
        return not all(
            start.encode(errors="replace").translate(None, _NUMBER_BYTES) for start in self._starts
        )

    def _has_start(self, column: Column) -> bool:
        if column.is_arrow:
            from molecule.formats.delimited import _arrow_reading

            return _arrow_reading.has_any(column, self._starts)
        return not self._starts.isdisjoint(column.values)

    def _is_doubtful(self, line: int, fields: Sequence[str]) -> bool:
        return (
            is_rule(fields)
            or self.label_of(fields) is not None
            or self._is_plain_subtotal(line, fields)
            or self._is_other_header(line, fields)
        )

    def may_have_footer(self, tail: Sequence[TextRow]) -> bool:
        """Return False if `judge_footer` finds nothing in these rows, whatever precedes them."""
        if not self._finds_footer:
            return False
        if any(has_totals_label(fields) for _, fields in tail):
            return True
        if not self._is_literal and any(
            self._ends_table(tail, at)
            and (
                _has_totals_word(fields)
                or self._may_hold_sum(tail, at)
                or self._trailer_signs(line, fields)
            )
            for at, (line, fields) in enumerate(tail)
        ):
            return True
        rows = [self._padded(fields) for _, fields in tail]
        gaps = {at for row in rows for at, text in enumerate(row) if not text.strip()}
        above = self._above(tail[-1][0]) if gaps else []
        return any(row[at].strip() for row in above[:1] for at in gaps)

    def judge_footer(self, tail: Sequence[TextRow], sums: ColumnSums) -> dict[int, str]:
        """Return verdicts for the last rows, by line. `sums` has all rows before them."""
        has_footer, verdicts = self.may_have_footer(tail), dict[int, str]()
        for at, (line, fields) in enumerate(tail):
            if has_footer and self._ends_table(tail, at):
                verdict = self._judge_totals(tail, at, sums) or self._judge_trailer(tail, at, sums)
                if verdict:
                    return verdicts | {line: verdict} | _note_verdicts(tail[at + 1 :], tail[at:])
            if verdict := self.add(line, fields, 0, sums):
                verdicts[line] = verdict
        for at, (line, _) in enumerate(tail if has_footer and not self._is_literal else ()):
            if all(is_rule(fields) or self._is_note(line, fields) for _, fields in tail[at:]):
                return verdicts | _note_verdicts(tail[at:], tail[at:])
        return verdicts

    def _ends_table(self, tail: Sequence[TextRow], at: int) -> bool:
        """Return whether only notes can follow one of the last rows."""
        notes = tail[at + 1 :]
        return not (notes and self._is_literal) and all(
            is_rule(note)
            or (_filled_count(note) <= _NOTE_CELLS_MAX and self._has_gap(tail[at][0], note))
            for _, note in notes
        )

    def _judge_trailer(self, tail: Sequence[TextRow], at: int, sums: ColumnSums) -> str:
        line, fields = tail[at]
        if not (signs := self._trailer_signs(line, fields)):
            return ""
        # A trailer may also count the header and itself.
        counts = range(sums.count, sums.count + 3)
        numbers = (text.strip() for text in fields)
        signs += any(text.isdecimal() and float(text) in counts for text in numbers)
        return _footer_verdict("a trailer", len(tail) - at) if signs >= _SIGNS_MIN else ""

    def _trailer_signs(self, line: int, fields: Sequence[str]) -> int:
        """Count the signs that a last row of a label and numbers is a trailer."""
        label, *numbers = [text.strip() for text in fields if text.strip()] or [""]
        if self._is_literal or not all(map(is_number_or_date, numbers)):
            return 0
        has_word = END_WORD.fullmatch(label[:100]) is not None
        if not (has_word or is_word(label)) or not (above := self._above(line)):
            return 0
        cells = [(at, text) for at, text in enumerate(self._padded(fields)) if text.strip()]
        is_unlike = any(
            all(
                row[at].strip() and bool(DIGIT.search(row[at])) != bool(DIGIT.search(text))
                for row in above
            )
            for at, text in cells
        )
        if not has_word:
            return int(is_unlike and bool(numbers))
        is_shouted = label.isupper() and not any(row[self._first].isupper() for row in above)
        return 1 + (is_unlike or is_shouted or self._has_gap(line, fields))

    def _may_hold_sum(self, tail: Sequence[TextRow], at: int) -> bool:
        line, fields = tail[at]
        return may_hold_sum(self._padded(fields), self._summed(line, tail))

    def _summed(self, line: int, tail: Sequence[TextRow] = ()) -> list[Sequence[str]]:
        """Return the rows of the sample and of `tail` that are above `line`."""
        rows = dict((*self._sample, *tail))
        return [
            fields if len(fields) == self._width else self._padded(fields)
            for at, fields in rows.items()
            if at < line and not (tail and at >= tail[0][0] and is_rule(fields))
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
            return _footer_verdict("a row of totals", len(tail) - at)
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
            is_code = self._starts_with_text and DIGIT.search(text)
            is_unlike = not is_code and all(map(is_number_or_date, above))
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
            and not LABEL.fullmatch(next(filter(None, fields), ""))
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


def _summary(column: Column) -> tuple[bytes, bool]:
    """Return the characters of a column, and whether it has an empty string."""
    if column.is_arrow:
        from molecule.formats.delimited import _arrow_reading

        return _arrow_reading.summary(column)
    return "".join(column.values).encode(errors="replace"), "" in column.values


def _has_word(column: Column, content: bytes) -> bool:
    has_text = bool(content.translate(None, _NUMBER_BYTES))
    return has_text and any(map(is_word, shapes(column, DATE_SHAPE)))


def _footer_verdict(kind: str, footer_rows: int) -> str:
    return (
        f"the row looks like {kind}; to skip it, set layout.footer_rows to {footer_rows}; "
        f"{_TOTALS_FIX}"
    )


def _note_verdicts(notes: Sequence[TextRow], footer: Sequence[TextRow]) -> dict[int, str]:
    reason = _footer_verdict("a note", len(footer))
    return {line: reason for line, fields in notes if not is_rule(fields)}


def _is_prose(text: str) -> bool:
    return len(text.split()) >= _NOTE_WORDS_MIN


def _has_totals_word(fields: Sequence[str]) -> bool:
    return any(_TOTALS_WORD.search(text[:100]) for text in fields)


def _filled_count(fields: Sequence[str]) -> int:
    return sum(bool(text.strip()) for text in fields)
