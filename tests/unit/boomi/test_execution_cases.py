"""`molecule import boomi-execution` turns saved documents into a test that shows differences."""

import asyncio
import zipfile
from pathlib import Path

import pytest

from molecule.cli.client import repository_files
from molecule.cli.main import main
from molecule.config import Limits
from molecule.rehearsal import suite
from tests.unit.rehearsal.case_runner import REGISTRY

FILES_TO_HTTP = """\
  - {id: find, type: file.list, connection: file}
  - {id: get, type: file.read, connection: file, path: '${path}', format: csv}
  - {id: build, type: map, to: {id: id, plant: $environment.values.plant, at: $now()}}
  - {id: post, type: http.request, connection: http, method: POST, path: /orders}
"""
ROWS_TO_ROWS_AND_MAIL = """\
  - {id: get, type: sql.query, connection: sql, statement: 'SELECT o.id, net AS sum, note FROM o'}
  - id: store
    type: sql.execute
    connection: sql
    statement: INSERT INTO t VALUES (:id, :gross, :note)
    parameters: {gross: $number(sum) * 2, id: id, note: note}
  - {id: mail, type: mail.send, connection: mail, from: a@example.com, to: b@example.com,
     subject: Order, text: 'Größe ${sum}'}
"""


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(files):
    for name, text in files.items():
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_bytes(text.encode())


def write_process(steps):
    for name in ("file", "http", "sql", "mail"):
        write({f"connections/{name}.yaml": f"{{connection: {name}, connector: {name}}}"})
    write(
        {
            "processes/main.yaml": f"molecule: 2\nprocess: main\nsteps:\n{steps}",
            "processes/b.yaml": "{molecule: 2, process: b, steps: [{id: a, type: untranslated}]}",
            "environments/dev.yaml": "{environment: dev, values: {plant: K1}}",
        }
    )


def compare(arguments, process="main"):
    assert main(["import", "boomi-execution", process, "--overwrite", *arguments.split()]) == 0
    report = asyncio.run(suite.run(repository_files.read(Path()), REGISTRY, Limits(), only=process))
    assert report.findings == ()
    (result,) = report.results
    return [line.strip() for problem in result.problems for line in problem.splitlines()]


def legacy(direction, rows):
    result = f"{direction}_START|3|@|{rows}|#||#|{direction}_END|3|@|"
    return f"DBSTART|p|2|@|BEGIN|2|@|{result}END|2|@|DBEND|p|2|@|"


def test_files_that_were_read_are_compared_with_the_requests_in_a_zip():
    write_process(FILES_TO_HTTP)
    write({"in/2.dat": "id,n\nA,1\n", "in/10.dat": "id,n\nB,2\n", "in/.DS_Store": "x"})
    with zipfile.ZipFile("out.zip", "w") as archive:
        archive.writestr("2.dat", '{"id": "B", "plant": "K2", "at": "then"}')
        archive.writestr("1.dat", '{"at": "then", "id": "A", "plant": "K1"}')
    assert compare("--input in --expect out.zip --ignore at") == [
        "post sent other data than expected:",
        'document 2, plant: expected "K2", got "K1"',
    ]
    assert compare("--input in --expect out.zip --ignore at --ignore plant") == []


def test_legacy_database_documents_are_rows_and_a_mail_is_its_text():
    write_process(ROWS_TO_ROWS_AND_MAIL)
    write(
        {
            "read": legacy("OUT", "007|^|1.25|^||#|8|^|2|^|20260301 080000.000"),
            "written": legacy("IN", "007|^|2.50|^||#|8|^|5|^|20260301 080000.000"),
            "mails/1": "Größe 1.25",
            "mails/2": "Größe 2",
        }
    )
    assert compare("--input read --expect store=written --expect mail=mails") == [
        "store sent other data than expected:",
        'row 2, gross: expected "5", got 4',
    ]


def test_an_imported_process_with_several_sources_and_targets():
    export = Path(__file__).parents[3] / "docs/patterns/boomi-migration/export"
    assert main(["import", "boomi", str(export)]) == 0
    write(
        {
            "customers": legacy("OUT", "C1|^|Café|^|regular"),
            "monday.csv": "order,customer,quantity,price\r\n001,C1,2,1.25\r\n",
            "balances": legacy("OUT", "C1|^|2.5"),
            "invoices": legacy("IN", "001|^|C1|^|2.50"),
            "statement": 'customer,name,balance\n"C1","Café","2.75"\n',
        }
    )
    arguments = """--input get-customers=customers --input get-balances=balances --input monday.csv
        --expect insert-invoice=invoices --expect upload-report-2=statement --ignore #*line_end"""
    assert compare(arguments, "invoice-orders")[1:] == [
        'document 1, row[2]/balance: expected "2.75", got "2.50"'
    ]


def test_soap_documents_need_no_envelope():
    write_process("""\
  - id: call
    type: http.request
    connection: http
    method: POST
    path: /
    headers: {SOAPAction: a, Content-Type: text/xml}
    body: '<e:Envelope xmlns:e="http://schemas.xmlsoap.org/soap/envelope/"><e:Body>${$raw($)}</e:Body></e:Envelope>'
""")
    write({"in": "<n>1</n>", "out": '<?xml version="1.0"?><n>2</n>'})
    assert compare("--input in --expect out")[1:] == [
        'document 1, Envelope/Body/n: expected "2", got "1"'
    ]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("main --expect rows", "one of: store, mail, result"),
        ("main --expect get=rows", "has no step get"),
        ("main --expect store=rows", "a row of 1 columns, but the step names 3"),
        ("main --expect mail=absent", "cannot read absent"),
        ("main --expect mail=bad.zip", "not a zip archive"),
        ("main --expect mail=large", "smaller documents"),
        ("b --expect rows", "was not translated"),
    ],
)
def test_unusable_documents_are_refused(arguments, message, capsys):
    write_process(ROWS_TO_ROWS_AND_MAIL)
    write({"rows": legacy("IN", "1"), "bad.zip": "text", "large": "x" * 3_000_000})
    assert main(["import", "boomi-execution", *arguments.split()]) == 1
    assert message in capsys.readouterr().err
    assert not Path("tests").exists()
