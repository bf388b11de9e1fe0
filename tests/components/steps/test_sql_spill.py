"""DuckDB's temporary data is encrypted, and lets a statement exceed the database's memory."""

import json
import os
import random

import pytest

from molecule.steps.transform import sql_database
from molecule.support.scratch_files import EncryptedFile


def test_a_file_reads_back_what_was_written_at_any_offset(tmp_path):
    generator, file, expected = random.Random(1), EncryptedFile(str(tmp_path)), bytearray()
    for _ in range(50):
        offset = generator.randint(0, len(expected))
        content = b"secret" * generator.randrange(20_000)
        file.write(offset, content)
        expected[offset : offset + len(content)] = content
        start, length = generator.randrange(300_000), generator.randrange(100_000)
        assert file.read(start, length) == expected[start : start + length]
    assert b"secret" not in os.pread(file._file.fileno(), 10**7, 0)
    assert not list(tmp_path.iterdir())
    file.close()


def run(statement, **more):
    request = {"statement": statement, "rows_max": 1, "now_ms": 0, "seed": 0}
    documents = {"name": "documents", "columns": [["v", "VARCHAR", "VARCHAR"]], "cells": [[]]}
    request |= {"tables": [documents], "source_types": [{}, False, False]}
    (response,) = sql_database.responses(request | more, ())
    return json.loads(response)


def test_a_statement_that_exceeds_the_memory_spills(tmp_path, monkeypatch):
    monkeypatch.setitem(sql_database._LOCKED, "memory_limit", "80MB")
    ordered = "SELECT i, repeat(md5(i::TEXT), 8) AS t FROM range(600000) r(i) ORDER BY t OFFSET 1"
    statement = f"SELECT count(i) AS n, max(length(t)) AS longest FROM ({ordered})"
    assert run(statement)["limit"]
    assert run(statement, spill_folder=str(tmp_path))["rows"] == [{"n": 599_999, "longest": 256}]


@pytest.mark.parametrize("function", ["read_text", "glob"])
def test_spilling_gives_no_access_to_files(tmp_path, function):
    (tmp_path / "own.txt").write_text("text")
    response = run(f"SELECT * FROM {function}('{tmp_path}/own.txt')", spill_folder=str(tmp_path))
    assert "Permission" in response["error"]
