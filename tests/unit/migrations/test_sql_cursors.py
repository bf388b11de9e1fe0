"""Saved cursors still match their statements. Release 0.8.0 computed these fingerprints."""

import pytest

from molecule.connector_base.sql.statement import Statement
from molecule.migrations import sql_cursors

ALIKE = {
    "SELECT * FROM s": "cc9936671ac443ccb4b28d80b9bdc7f5ec78abc10098a15638ce857ac843437e",
    "SELECT  *\n FROM s /* all */ WHERE v <> 'a  -- b;' AND id > :id; -- done": (
        "11af4aac86ece88c512cddcf9b37126594714af2561f7ff8c4fffe538b97a046"
    ),
    'SELECT t."a" AS "a" FROM "s" t': (
        "b697efcd53667db7a5ac949c035f7c745224d0234bbafe41b4e107c01d7f7879"
    ),
}
MISREAD = {
    "mysql": {
        "SELECT * FROM s # all": "337e8295b09100a4daabdd8f29c5d2e90051c39c0702a2c573113bb85e65f430",
        r"SELECT 'it\'s' /* 'a' */ FROM s": (
            "bff3a06679f013b8311698c58f775832f4bb0015bb3af886ffc805f0e8c4912f"
        ),
    },
    "postgres": {
        "SELECT *, $$ -- $$ AS v FROM s": (
            "5ac0720984d7db7904894ada8ef7a95d4b7cf1329d60743e570dbbdbf30b1b1b"
        ),
        "SELECT * /* a /* b */ c */ FROM s": (
            "8bb607f8a940829626546bc46d29381c8a253bb3fdf008c6ac51865476e2f081"
        ),
    },
    "sqlite": {
        "SELECT *, 1 AS [a--b] FROM s": (
            "1c90eadc49b8ae1e2845f586d12b9867d5956fce0ad3b90e1f2d01e9268213da"
        )
    },
}


def fingerprint(sql, dialect):
    return Statement.of("", dialect).rewritten(sql).fingerprint()


@pytest.mark.parametrize("dialect", ["postgres", "mysql", "sqlite", "tsql", "oracle"])
def test_ordinary_statements_have_the_same_fingerprint(dialect):
    assert {sql: fingerprint(sql, dialect) for sql in ALIKE} == ALIKE


@pytest.mark.parametrize(
    ("dialect", "sql"), [(dialect, sql) for dialect, known in MISREAD.items() for sql in known]
)
def test_a_misread_statement_keeps_its_fingerprint_until_it_changes(dialect, sql):
    saved = {"statement": MISREAD[dialect][sql]}
    assert sql_cursors.fingerprint(saved, sql, fingerprint(sql, dialect)) == saved["statement"]
    changed = sql.replace("SELECT", "SELECT 1,")
    current = fingerprint(changed, dialect)
    assert sql_cursors.fingerprint(saved, changed, current) == current != saved["statement"]
