"""Pytest plugin that turns the garbage collector off while tests are collected.

Collection creates about a million objects that live until the run ends. Scanning them repeatedly
would take a third of each worker's start-up time.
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
        gc.enable()
