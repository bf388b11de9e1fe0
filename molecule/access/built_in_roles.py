"""The roles that every cluster has.

Only `admin` uses a wildcard, so a new permission belongs to no other role until it is listed here.
"""

from collections.abc import Mapping
from typing import Final

from molecule.access.grants import Role


def _permissions(**verbs_by_noun: str) -> frozenset[str]:
    return frozenset(
        f"{noun}.{verb}" for noun, verbs in verbs_by_noun.items() for verb in verbs.split()
    )


_VIEWER: Final = _permissions(
    alert="list read",
    approval="list read",
    backup="read",
    bulk="list read items",
    certificate="list",
    change="list",
    cluster="read",
    connection="list read",
    credential="list",
    deadletter="list read",
    environment="list read",
    execution="list read timeline explain",
    metrics="read",
    node="list read checkup plan_drain",
    postmortem="list read",
    process="list list_held read history",
    promotion="list read",
    queue="list items",
    retention="read",
    route="list read",
    row="list read",
    site="list read",
    sync="read",
    table="list",
    trigger="list read",
    standby="read",
    upgrade="read",
    version="read",
)
_LAUNCHER: Final = _permissions(
    execution="submit signal list read timeline explain",
    payload="read",
    process="list read",
)
_OPERATOR: Final = _permissions(
    alert="acknowledge silence unsilence test",
    approval="decide",
    backup="start",
    bulk="start stop",
    cluster="maintain",
    connection="override test",
    deadletter="discard redrive",
    execution="cancel release fail resolve",
    node="drain undrain log",
    process="pause freeze stop resume log_level settle_key release",
    queue="pause resume purge",
    replication="compare reload",
    route="test",
    row="put delete",
    site="control",
    trigger="pause resume fire rewind",
)
_SYNC_OPERATOR: Final = _permissions(sync="plan compare fix approve resolve undo")
_AUTHOR: Final = _permissions(
    connection="use test",
    process="apply plan export delete plan_delete",
    promotion="request withdraw",
)
_DESIGNER: Final = _permissions(
    draft="list read create save delete", process="design dry_run log_level", site="design"
)
_DEPLOYER: Final = _permissions(
    credential="set delete",
    process="promote rollback",
    promotion="approve reject",
    replication="approve",
    site="attach",
    sync="plan",
)
_AUDITOR: Final = _permissions(
    audit="list verify export",
    grant="list",
    role="list read",
    scim="read",
    session="list",
    token="list",  # noqa: S106
    user="list read",
)


def _role(name: str, permissions: frozenset[str], description: str) -> Role:
    return Role(name, tuple(sorted(permissions)), description)


BUILT_IN_ROLES: Final[Mapping[str, Role]] = {
    role.name: role
    for role in (
        _role("viewer", _VIEWER, "See status and history, but no payloads."),
        _role("launcher", _LAUNCHER, "Submit and signal executions, and read their results."),
        # A custom role cannot have a dot in its name, so this role replaces none.
        _role("webhook.caller", _permissions(execution="submit"), "Only start executions."),
        _role(
            "operator",
            _VIEWER | _LAUNCHER | _OPERATOR | _SYNC_OPERATOR,
            "Run, pause and repair executions, and decide approvals.",
        ),
        _role(
            "designer",
            _VIEWER | _LAUNCHER | _AUTHOR | _DESIGNER | _SYNC_OPERATOR,
            "Draft, apply, delete, dry-run and run processes, and request promotions.",
        ),
        _role(
            "deployer",
            _VIEWER | _AUTHOR | _DEPLOYER,
            "Apply, promote, roll back and delete processes, and set credentials.",
        ),
        _role(
            "scim.provisioner",
            _permissions(scim="read provision"),
            "Provision users and groups through SCIM.",
        ),
        _role("auditor", _VIEWER | _AUDITOR, "See status, the audit log and who has access."),
        Role("admin", ("*",), "Do everything."),
    )
}
