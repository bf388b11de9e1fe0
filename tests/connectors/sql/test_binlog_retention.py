"""A short retention of the binary log is reported with the setting that the server obeys."""

import pytest

from molecule.connectors.sql.cdc._binlog import retention

SECONDS = "binlog_expire_logs_seconds"
RDS = {"basedir": "/rdsdbbin/mysql-8.0.40.R1/", SECONDS: "2592000"}


@pytest.mark.parametrize(
    ("variables", "rds_rows", "problem", "fix"),
    [
        ({SECONDS: "0"}, [], "", SECONDS),
        ({SECONDS: "600"}, [], "after 600 seconds", SECONDS),
        ({SECONDS: "600", "binlog_expire_logs_auto_purge": "OFF"}, [], "", SECONDS),
        ({"expire_logs_days": "7"}, [], "", "expire_logs_days"),
        ({SECONDS: "0", "aad_auth_only": "OFF"}, [], "as soon as possible", "Azure"),
        (RDS, [(None,)], "as soon as possible", "rds_set_configuration"),
        (RDS, [("24",)], "", "rds_set_configuration"),
        (RDS, [], "needs SELECT", "rds_set_configuration"),
    ],
)
def test_retention(variables, rds_rows, problem, fix):
    judged = retention.judge(variables, rds_rows)
    assert problem in judged.problem if problem else not judged.problem
    assert fix in judged.fix
