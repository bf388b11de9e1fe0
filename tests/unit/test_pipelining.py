"""Work in a second thread changes neither the order of items nor that of errors."""

from functools import partial

import pytest

from molecule.support.concurrency.pipelining import pipelined


def test_each_item_follows_its_work():
    done = []
    items = pipelined(range(7), lambda n: partial(done.append, n) if n % 3 else None)
    assert [(n, n in done) for n in items] == [(n, n % 3 > 0) for n in range(7)]


@pytest.mark.parametrize(
    ("texts", "error"),
    [("12x4", ValueError), ("1204", ZeroDivisionError), ("120x", ZeroDivisionError)],
)
def test_the_first_error_follows_the_items_before_it(texts, error):
    items = pipelined(map(int, texts), lambda n: partial(divmod, 1, n))
    assert [next(items), next(items)] == [1, 2]
    with pytest.raises(error):
        next(items)
