"""Judge how long a server keeps its binary log. Managed services have their own rules."""

from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

VARIABLES: Final = (
    "aad_auth_only", "aurora_version", "basedir", "binlog_expire_logs_auto_purge",
    "binlog_expire_logs_seconds", "expire_logs_days",
)  # fmt: skip
RDS_QUERY: Final = "SELECT value FROM mysql.rds_configuration WHERE name = 'binlog retention hours'"
_DAY_S: Final = 86_400


class Retention(NamedTuple):
    """The result of the check."""

    problem: str
    """Empty if the log is kept for at least a day."""
    fix: str
    """The instruction that makes the server keep its log longer."""


def judge(variables: Mapping[str, str], rds_rows: Sequence[Any]) -> Retention:
    """Judge the values of `VARIABLES`, and the rows of `RDS_QUERY` if the user may read them."""
    seconds = float(variables.get("binlog_expire_logs_seconds", 0))
    seconds = seconds or float(variables.get("expire_logs_days", 0)) * _DAY_S
    if rds_rows or "aurora_version" in variables or "/rdsdbbin/" in variables.get("basedir", ""):
        fix = "run `CALL mysql.rds_set_configuration('binlog retention hours', 168)`"
        if not rds_rows:
            return Retention(
                "Amazon RDS keeps no binary log by default, and the user needs SELECT on "
                "mysql.rds_configuration to check that",
                fix,
            )
        seconds = float(rds_rows[0][0] or 0) * 3600
    elif "aad_auth_only" in variables:  # On Azure, 0 does not mean that the log is kept for ever.
        fix = "raise the server parameter binlog_expire_logs_seconds in Azure"
    else:
        has_seconds = "binlog_expire_logs_seconds" in variables
        fix = f"raise {'binlog_expire_logs_seconds' if has_seconds else 'expire_logs_days'}"
        if not seconds or variables.get("binlog_expire_logs_auto_purge") == "OFF":
            return Retention("", fix)
    when = f"after {seconds:.0f} seconds" if seconds else "as soon as possible"
    return Retention(f"the server deletes its binary log {when}" if seconds < _DAY_S else "", fix)
