"""JDBC URLs become `sql` settings, and statements that would change their meaning are refused."""

from xml.sax.saxutils import quoteattr

import pytest

from molecule.boomi import export_reader
from molecule.boomi.sql import jdbc, sql_statements
from molecule.boomi.translation import UntranslatableError
from molecule.connectors.sql.dialects.base import Address
from tests.unit.boomi import exports as x


def read(folder, url):
    body = f'<S host="h" port="7" dbname="d" username="u" urlFormat={quoteattr(url)}/>'
    (folder / "c.xml").write_text(x.component("c", "connector-settings", body, "database"))
    return jdbc.read(export_reader.read_export(folder)[0][0])


@pytest.mark.parametrize(
    ("jdbc_url", "url", "tls"),
    [
        ("jdbc:postgresql://h/d?password=hunter2&ssl=true", "postgresql://u@h/d", "verify"),
        ("jdbc:mysql://{0}:{1}/{2}{3}?useSSL=false", "mysql://u@h:7/d", "off"),
        ("jdbc:mariadb://h:3306/", "mariadb://u@h:3306/FILL-IN", ""),
        (
            "jdbc:sqlserver://h;database=d;trustServerCertificate=true",
            "sqlserver://u@h/d",
            "require",
        ),
        ("jdbc:sqlserver://h\\two;databaseName={a b}", "sqlserver://u@FILL-IN.invalid/a%20b", ""),
        ("jdbc:jtds:sqlserver://{0}:{1}/{2}", "sqlserver://u@h:7/d", ""),
        ("jdbc:oracle:thin:u/hunter2@//h/d.eu", "oracle://u@h:1521/d.eu", ""),
        ("jdbc:oracle:thin:@{0}:{1}:{2}", "oracle://u@h:7/d", ""),
        ("jdbc:oracle:thin:@(DESCRIPTION=(HOST=h)(PORT=7)(SID=d))", "oracle://u@h:7/d", ""),
        ("{jdbcURL}", "postgresql://u@FILL-IN.invalid/FILL-IN", ""),
    ],
)
def test_urls(tmp_path, jdbc_url, url, tls):
    database = read(tmp_path, jdbc_url)
    assert (database.url, database.tls) == (url, tls)
    assert Address.parse(url).user == "u"
    assert "hunter2" not in repr(database)


def test_an_unsupported_database_is_named(tmp_path):
    with pytest.raises(UntranslatableError, match="db2"):
        read(tmp_path, "jdbc:db2://h/d")


@pytest.mark.parametrize("sql", ["", "select ?; drop table t", "{call p(?)}", "select ?, ?"])
def test_statements_that_cannot_run_unchanged_are_refused(sql):
    with pytest.raises(UntranslatableError):
        sql_statements.statement(sql, [("a", "a")])
