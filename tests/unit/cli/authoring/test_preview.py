"""`molecule preview` reads a file without a cluster."""

import gzip
import json
import sys

import pytest

from molecule.cli.main import main


def preview(tmp_path, capsys, name, content, *options):
    (tmp_path / name).write_bytes(content)
    code = main(["preview", str(tmp_path / name), *options])
    return code, *capsys.readouterr()


def test_json_output_has_records_rejections_and_detected_settings(tmp_path, capsys):
    content = gzip.compress(b"Orders\n\nid;sum\n1;2,5\n2;x\n3;4\n")
    layout = '{"kinds": {"sum": "number"}, "decimal": ","}'
    code, out, _ = preview(tmp_path, capsys, "a.dat", content, "--layout", layout, "-o", "json")
    result = json.loads(out)
    assert (code, result["format"], result["compression"]) == (0, "csv", "gzip")
    assert result["records"] == [{"id": "1", "sum": 2.5}, {"id": "3", "sum": 4}]
    assert [bad["position"] for bad in result["rejected"]] == ["5:2"]
    assert result["layout"] == {"delimiter": ";", "first_row": 3, **json.loads(layout)}


@pytest.mark.parametrize(
    ("name", "content", "format_"),
    [
        ("a.txt", b'{"a": 1}\n{"a": 2}\n', "json_lines"),
        ("a.json", b'{"a": 1}\n{"a": 2}\n', "json_lines"),
        ("a.json", b'[{"a": 1},\n{"a": 2}]', "json"),
        ("a", '[{"a": 1}, {"a": 2}]'.encode("utf-16"), "json"),
    ],
)
def test_the_format_is_inferred(tmp_path, capsys, name, content, format_):
    result = json.loads(preview(tmp_path, capsys, name, content, "-o", "json")[1])
    assert (result["format"], result["records"]) == (format_, [{"a": 1}, {"a": 2}])


def test_the_table_ends_with_the_settings_to_paste(tmp_path, capsys):
    _, out, _ = preview(tmp_path, capsys, "a.tsv", b"id\tname\n1\tAnn\n")
    assert "Ann" in out
    assert out.endswith('  format: csv\n  layout: {"delimiter": "\\t"}\n')


def test_a_refused_file_exits_with_1_and_the_reason(tmp_path, capsys):
    code, out, err = preview(tmp_path, capsys, "a.csv", b"a,a\n1,2\n", "-o", "json")
    assert (code, out) == (1, "")
    assert "2 columns have the name 'a'" in err


def test_a_missing_library_is_named(tmp_path, capsys, monkeypatch):
    monkeypatch.setitem(sys.modules, "lxml", None)
    code, _, error = preview(tmp_path, capsys, "a.xml", b"<a><b/><b/></a>")
    assert code == 1
    assert error.startswith(f"error: cannot read {tmp_path / 'a.xml'}")
    assert "requires the lxml library" in error
