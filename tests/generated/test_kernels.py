"""Every column kernel in the registry agrees with its step's ordinary method."""

import random

import pytest

from molecule.data.lists.list_operations import Lists
from molecule.data.rows.row_batches import Rows
from molecule.model.document import Document
from molecule.model.types.typed_values import untagged
from molecule.sdk.testing.builders import make_context
from tests.fakes import kernels

ODD_VALUES = (None, "", "7", 0, 2.5, 2**60, True, [], [1, 2], {"a": 1}, b"\xff")
CASES = [(type_, one) for type_, settings in kernels.SETTINGS.items() for one in settings]


def generate(seed):
    """Return rows that are regular, or have odd cells, missing fields or their own properties."""
    chance, documents = random.Random(seed), []
    odd, ragged, own = (chance.choice((0, 0.3)) for _ in range(3))
    for index in range(chance.choice((1, 2, 12))):
        value, types = kernels.order(chance.randrange(200)), dict(kernels.TYPES)
        if chance.random() < odd:
            value[chance.choice(("id", "qty", "country", "paid"))] = chance.choice(ODD_VALUES)
        if chance.random() < odd:
            value["price"] = None
        if chance.random() < ragged:
            del value[name := chance.choice(list(value))]
            types.pop(name, None)
        if chance.random() < ragged * odd:
            value, types = chance.choice(ODD_VALUES), {}
        properties = {"home": "FR" if chance.random() < own else "DE"}
        documents.append(Document(f"0.{index}", value, properties=properties, types=types))
    return Rows.of_documents(documents)


def observed(step, rows):
    store = kernels.new_store()
    outcome = kernels.run(step, store.document(rows), store)
    documents = {
        (path, index): (one.id, repr(one.value), one.types, untagged(one.properties))
        for path, items in {None: outcome.onward, **outcome.routed}.items()
        for index, one in enumerate(Lists(store).documents(items))
    }
    return {**documents, "failed": outcome.failed, "produced": outcome.produced}


def test_every_kernel_has_configurations_to_compare():
    assert sorted(kernels.SETTINGS) == kernels.types_with_kernel()


@pytest.mark.parametrize(("type_", "settings"), CASES)
def test_a_kernel_gives_the_documents_types_and_errors_of_the_ordinary_method(type_, settings):
    with_kernel, without = kernels.both_forms(type_, settings)
    answered = 0
    for seed in range(40):
        rows = generate(seed)
        assert observed(with_kernel, rows) == observed(without, rows), f"seed {seed}"
        answered += with_kernel.component.process_rows(rows, make_context()) is not None
    assert answered, "the kernel declined every batch, so nothing was compared"
