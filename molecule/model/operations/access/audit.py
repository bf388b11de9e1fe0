"""The operations on the audit log."""

from typing import Final

from molecule.model.operations.declaration.base import SIGNED_IN, ReadOperation
from molecule.model.operations.declaration.parameters import (
    CURSOR,
    FRESH,
    PAGE,
    Parameter,
)
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.declaration.routes import Route
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.schemas.access.audit import (
    AuditExport,
    AuditPage,
    AuditStream,
    AuditVerification,
)

OUTCOMES: Final = ("started", "succeeded", "pending", "failed", "denied", "unknown")

LIST_AUDIT = ReadOperation(
    "audit",
    permission="audit.list",
    scope=Scope.FILTERED,
    redact=False,
    runs=Local.ACCESS,
    query=(
        Parameter(
            "actor", "An actor or the owner of an API token, such as `user:anna`. Allows `*`."
        ),
        Parameter("action", "An action or operation, such as `process.promote`. Allows `*`."),
        Parameter("environment", "The environment of the target. Allows `*`."),
        Parameter(
            "target", "The requested resource, or a deployed or approved process. Allows `*`."
        ),
        Parameter("key", "An exact business key, as `VALUE` or `NAME=VALUE`."),
        Parameter("outcome", f"One of {', '.join(OUTCOMES)}."),
        Parameter("since", "Only requests at or after this time.", "instant"),
        Parameter("until", "Only requests before this time.", "instant"),
        *PAGE,
    ),
    route=Route(
        "GET /audit",
        "List the audit records of the environments that the caller may audit.",
        name="list_audit",
        returns=AuditPage,
        client_name="LIST_AUDIT_RECORDS",
    ),
)
# The chain spans all environments, so only the whole log can be verified.
VERIFY_AUDIT = ReadOperation(
    "audit_verify",
    permission="audit.verify",
    redact=False,
    runs=Local.ACCESS,
    query=(
        Parameter("anchor", "The `anchor` of an earlier verification, which must be in the chain."),
        CURSOR,
        FRESH,
    ),
    route=Route(
        "GET /audit/verify",
        "Verify this node's copy of the audit log. Follow `next` until it is null.",
        name="verify_audit",
        returns=AuditVerification,
        client_name="VERIFY_AUDIT_LOG",
    ),
)
EXPORT_AUDIT = ReadOperation(
    "audit_export",
    permission="audit.export",
    redact=False,
    runs=Local.ACCESS,
    query=PAGE,
    route=Route(
        "GET /audit/export",
        "Get the whole audit log, page by page.",
        name="export_audit",
        returns=AuditExport,
        client_name="EXPORT_AUDIT_LOG",
    ),
)
GET_AUDIT_STREAM = ReadOperation(
    "audit_stream",
    permission="audit.verify",
    redact=False,
    runs=Local.ACCESS,
    query=(FRESH,),
    route=Route(
        "GET /audit/stream", "Get the status of the stream to a SIEM.", returns=AuditStream
    ),
)
# The gateway checks CSRF tokens itself, and reports a refusal so that it is recorded.
REPORT_CSRF_REFUSAL = ReadOperation(
    "csrf_check", permission=SIGNED_IN, redact=False, runs=Local.ACCESS
)
