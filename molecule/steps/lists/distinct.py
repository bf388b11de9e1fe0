"""The `distinct` step: remove duplicates within the list."""

from collections.abc import Iterator
from itertools import groupby
from operator import itemgetter

from molecule.component.batches.contract import LongList
from molecule.component.batches.decimal_keys import as_keys
from molecule.component.batches.external_sort import ExternalSort
from molecule.component.batches.list_step import BatchListStep, reject_rows
from molecule.component.batches.mapping import column_keys, evaluate_column
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.data_flow import FILTERS
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.data.rows.row_batches import Rows


@step(
    "distinct",
    Spec(
        title="Remove duplicates",
        icon="funnel",
        search_terms=("unique", "deduplicate"),
        summary="Keep the list's first document with each key. Unlike `dedup`, it claims no keys.",
        fields={"key": Field.expression("Expression for the key that identifies duplicates.")},
        per="list",
        keeps=True,
        errors="`data`: a key is not a non-empty string, an integer, a decimal or a boolean.",
        example=Example(
            config="{type: distinct, key: id}",
            given=({"id": "A1", "qty": 1}, {"id": "B2", "qty": 2}, {"id": "A1", "qty": 3}),
            gives=((None, {"id": "A1", "qty": 1}), (None, {"id": "B2", "qty": 2})),
        ),
    ),
)
class Distinct(BatchListStep, CoreCapabilities, standard=True):
    """Preserves the list's order. Keys compare as strings, so 7 is a duplicate of "7"."""

    data_flow = FILTERS
    keeps_values = True

    def __init__(self, config: Config) -> None:
        self._key = config.expression("key")

    def process_long_list(self, source: LongList) -> Iterator[Rows]:
        """Find the positions of the duplicates by sorting the keys, and then filter the list."""
        keys, duplicates, start = ExternalSort(source.spill), ExternalSort(source.spill), 0
        for rows in source.batches():
            column, failed = evaluate_column(self._key, rows, source.context(rows).names)
            texts, errors = column_keys(self._key, as_keys(column), failed)
            reject_rows(source, rows, errors)
            positions = range(start, start + len(rows))
            keys.add(zip(texts, positions, strict=True), sum(map(len, texts)) // len(rows))
            start += len(rows)
        for key, records in groupby(keys, itemgetter(0)):
            if key:  # The rejected rows have no key, and are all left out.
                next(records)
            for _, position in records:  # noqa: B031 - continues after the first record
                duplicates.add(((position,),), 0)
        remaining, start = map(itemgetter(0), duplicates), 0
        duplicate = next(remaining, source.count)
        for rows in source.batches():
            mask = [True] * len(rows)
            while duplicate < start + len(rows):
                mask[duplicate - start] = False
                duplicate = next(remaining, source.count)
            start += len(rows)
            yield rows.where(mask)
