"""The cache of dataclass bytecode saves the compilation, and changes no behavior."""

import dataclasses
import sys
from pathlib import Path
from typing import Any
from unittest import mock

import pytest

from molecule.support import quick_start


@pytest.fixture
def cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    return tmp_path / "cache"


def define(cache: Path, default: int = 1) -> tuple[Any, int]:
    """Return a new dataclass, and the number of sources that were compiled for it."""
    with (
        mock.patch.object(quick_start, "compile", wraps=compile, create=True) as compiler,
        quick_start.DataclassBytecode(cache).installed(),
    ):

        @dataclasses.dataclass(frozen=True, slots=True)
        class Line:
            sku: str
            quantity: int = default

    return Line, compiler.call_count


def test_a_second_start_compiles_nothing_and_has_its_own_defaults(cache: Path) -> None:
    assert define(cache)[1] == 1
    line, compiled = define(cache, default=5)

    assert compiled == 0
    assert line("a") == line("a", 5)
    with pytest.raises(dataclasses.FrozenInstanceError):
        line("a").sku = "b"
    assert "exec" not in vars(dataclasses)


@pytest.mark.parametrize("content", [b"", b"not a cache", b"N"])
def test_a_damaged_cache_is_replaced(cache: Path, content: bytes) -> None:
    cache.write_bytes(content)

    assert [define(cache)[1], define(cache)[1]] == [1, 0]


def test_a_cache_that_cannot_be_written_is_no_error(cache: Path) -> None:
    line, _ = define(cache / "missing" / "cache")

    assert line("a").quantity == 1


def test_nothing_is_written_if_python_writes_no_bytecode(
    cache: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    define(cache)

    assert not cache.exists()
