"""What the rows of a CSV file change, and which files are refused."""

import pytest

from molecule.hybrid.site_table import edits, sheet
from molecule.hybrid.site_table.columns import ABSENT, Columns
from molecule.model.types.exact_number import ExactNumber

SITES = ("north", "south", "007")
ERP = {
    "kinds": {"url": "text", "port": "integer", "headers": "text_map", "credential": "credential"},
    "former": {},
    "addresses": ["url", "credential"],
    "required": ["url"],
    "options": {},
}


def columns(**sites):
    shared = {
        "values": {"plant": "none", "limit": 5, "live": False},
        "connections": {"erp": {"credential": "erp-token"}},
    }
    return Columns({**shared, "sites": sites}, {"erp": ERP}, ())


def compare(text, table=None):
    rows, problems = sheet.read(text)
    edit = edits.compare(rows, table or columns(), sites=SITES, own_credentials=())
    edit.problems[:0] = problems
    return edit


@pytest.mark.parametrize(
    "value",
    [
        *("00123", "123", "+49 30 1", "=1+1", "@a", "'quoted", " padded ", "", "TRUE", "1E+5"),
        *('a,"b";\nc', "Zürich", "1/2", "#N/A", 0, -5, 1.234, 1e21, 2**63, True, None),
        *(ExactNumber("1" * 30), [1, "a"], {"a": {"b": "007"}}),
    ],
)
def test_an_export_imports_again_unchanged(value):
    table = columns(north={"values": {"plant": value}}, removed={"values": {"limit": 1}})
    edit = compare(sheet.write(table, [*SITES, "removed"]), table)
    assert (edit.settings, edit.credentials, edit.problems) == ([], [], [])


def test_an_export_has_no_formula_and_marks_text_that_looks_like_a_number():
    table = columns(north={"values": {"plant": "=cmd()"}}, south={"values": {"plant": "0012"}})
    assert sheet.write(table, SITES).splitlines() == [
        "site,connections.erp.url,values.limit,values.live,values.plant,credentials.erp-token",
        "north,,,,'=cmd(),",
        "south,,,,'0012,",
        "'007,,,,,",
    ]


@pytest.mark.parametrize(
    ("column", "cell", "value"),
    [
        ("values.plant", "00123", "00123"),
        ("values.plant", "123", "123"),
        ("values.plant", '"=""007"""', "007"),
        ("values.plant", " a ", "a"),
        ("VALUES.PLANT", "true", "true"),
        ("values.limit", "12.50", 12.5),
        ("values.limit", "'00123", "00123"),
        ("values.live", "TRUE", True),
        ("values.new", "12", 12),
        ("values.new", "012", "012"),
        ("values.new", "1.10", "1.10"),
        ("connections.erp.port", "5432", 5432),
        ("connections.erp.url", "10", "10"),
        ("connections.erp.headers", '"{""a"": ""007""}"', {"a": "007"}),
    ],
)
def test_a_cell_takes_the_type_of_its_setting(column, cell, value):
    (change,) = compare(f"site,{column}\nnorth,{cell}\n").settings
    assert (change.becomes, type(change.becomes)) == (value, type(value))


def test_one_code_makes_a_new_column_text():
    edit = compare("Plants\n\nsite;values.code;# note\nnorth;123;a\n;;\nSouth;0123;b\n")
    assert edit.overrides(columns()) == {
        "north": {"values": {"code": "123"}},
        "south": {"values": {"code": "0123"}},
    }


def test_only_an_empty_cell_removes_an_override():
    own = {"values": {"plant": "n"}, "connections": {"erp": {"url": "u"}}, "triggers": {"a": True}}
    table = columns(north=own, south=own)
    edit = compare("site,connections.erp.url,credentials.erp-token\nnorth,,\n", table)
    assert edit.overrides(table) == {"north": {"values": {"plant": "n"}, "triggers": {"a": True}}}
    assert ([change.becomes for change in edit.settings], edit.credentials) == ([ABSENT], [])


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("site,values.plant\nnroth,a", "row 2, site nroth: the hub has no such site; did you mean"),
        ("site,values.plant\nsouth,a\n\nsouth,b", "row 4, site south: the site is also in row 2"),
        ("site,values.plant\nhub,a", "the hub uses the shared settings"),
        ("site,values.plant\n,a", "row 2: the row names no site"),
        ("site,connections.crm.url\nsouth,a", "has no connection crm"),
        ("site,connections.erp.ulr\nsouth,a", "no such field; did you mean url?"),
        ("site,plant\nsouth,a", "plant: unknown column"),
        ("site,values.plant,values.Plant\nsouth,a,b", "appears twice"),
        ("site,values.plant,values.plant\nsouth,a,b", "appears twice"),
        ("site,values.plant,values.limit\nnorth,a", "row 2: the row has 2 cells"),
        ("site,values.limit\nsouth,1,5", "row 2: the row has 3 cells"),
        ("site,,values.limit\nsouth,a,1", "a column without a header"),
        ("site,values.limit\nsouth,00123", "row 2, site south, values.limit: '00123' is not a"),
        ("site,values.limit\nsouth,1.234", "write 1234 or 1.2340"),
        ("site,values.plant\nsouth,\x1b[32ma", "control or damaged character U+001B"),
        ("site,values.live\nsouth,yes", "neither true nor false"),
        ("site,values.plant\nsouth,1.23E+11", "a spreadsheet has rounded"),
        ("site,values.plant\nsouth,#REF!", "formula or error"),
        ("site,values.plant\nnorth,123", "has lost the start of '00123'"),
        ('site,values.plant\nsouth,"a', "row 2: unexpected end of data"),
        ("name,values.plant\nsouth,a", "no header row has the column site"),
        ("site,values.plant\n", "no row below the header"),
    ],
)
def test_a_bad_file_is_refused_with_the_row_and_the_cause(text, message):
    (problem,) = compare(text, columns(north={"values": {"plant": "00123"}})).problems
    assert message in str(problem)


def test_a_secret_is_kept_exactly_and_never_shown():
    edit = compare("site,credentials.erp-token\nnorth,=00123\nsouth,hunter2 \n")
    ((change,), (problem,)) = edit.credentials, edit.problems
    assert (change.becomes, problem.row) == ("=00123", 3)
    shown = f"{change} {change.view(columns())} {problem}"
    assert ("00123" in shown, "hunter2" in shown) == (False, False)


@pytest.mark.parametrize("cell", ["********", "*", "••••", "●●●", "(secret)", " (Secret) "])
def test_a_masked_credential_is_refused(cell):
    edit = compare(f"site,credentials.erp-token\nnorth,{cell}\nsouth,**a*\n")
    assert [(each.site, "placeholder" in each.message) for each in edit.problems] == [
        ("north", True)
    ]
    assert [(each.site, each.becomes) for each in edit.credentials] == [("south", "**a*")]
