"""Text that `data.encode` has escaped is not escaped again by a template."""

import json
import sqlite3
from contextlib import closing

import pytest

from tests.fakes.load_history import LoadHistory

PAGE = """{id: page, type: file.write, connection: files, path: "${id}.html",
  content: '<p>${text}|${text ?? ""}|${plain}'}"""


@pytest.mark.parametrize(
    "between", ["", "{id: copy, type: map, to: {id: id, text: text, plain: plain}},"]
)
@pytest.mark.parametrize("count", [1, 3])
async def test_encoded_text_is_escaped_once(tmp_path, between, count):
    rows = "".join(f"{n},<R&amp;D,R&amp;D\n" for n in range(count))
    (tmp_path / "in.csv").write_text(f"id,text,plain\n{rows}")
    (tmp_path / "db").touch()
    connections = {
        "files": ("file", json.dumps({"root": str(tmp_path)})),
        "store": ("sql", json.dumps({"url": f"sqlite:///{tmp_path}/db"})),
    }
    process = f"""steps: [
      {{id: read, type: file.read, connection: files, path: in.csv, format: csv}},
      {{id: escape, type: data.encode, as: html, from: text, output: {{into: text}}}}, {between}
      {PAGE},
      {{id: keep, type: sql.upsert, connection: store, table: t, match: id, create: true}}]"""
    assert (await LoadHistory().load(process, connections).outcome()).error == ""
    escaped = "&lt;R&amp;amp;D"
    assert (tmp_path / "0.html").read_text() == f"<p>{escaped}|{escaped}|R&amp;amp;D"
    with closing(sqlite3.connect(tmp_path / "db")) as database:
        assert database.execute("SELECT text, typeof(text) FROM t").fetchone() == (escaped, "text")
