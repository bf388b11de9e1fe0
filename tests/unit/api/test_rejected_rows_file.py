"""The file of rejected rows may be larger than the gateway's memory."""

import json

from molecule.api.http import rejected_rows_file


def test_runs_in_memory_and_on_disk_merge_in_source_order(monkeypatch):
    monkeypatch.setattr(rejected_rows_file, "_MEMORY_BYTES_MAX", 1_000)
    shared = {"id": "1", "step": "s", "error_code": "c", "error": "e"}
    rows = [shared | {"document": f"0.{n}", "documents": [{"value": n}]} for n in range(300)]
    file = rejected_rows_file.RejectedRowsFile()
    for start in range(7):
        file.add(rows[start::7])
        file.add([])
    lines = b"".join(file.json_lines()).splitlines()
    assert [json.loads(line)["row"] for line in lines] == list(range(300))
