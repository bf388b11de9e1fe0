"""Pytest plugin that turns the garbage collector off during collection, and runs it rarely after.

Collection creates about a million objects that live until the run ends. Scanning them repeatedly
would take a third of each worker's start-up time. With its default thresholds, the collector also
takes a tenth of the time of the unit tests.
"""

import gc
from collections.abc import Iterator

import pytest


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Iterator[None]:
    """Exempt the objects created during collection from later garbage collections."""
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.set_threshold(50_000, 10, 10)
        gc.enable()
