"""The operations on the audit log."""

from typing import Final

from molecule.model.operations.base import SIGNED_IN, ReadOperation
from molecule.model.operations.scopes import Scope

OUTCOMES: Final = ("started", "succeeded", "pending", "failed", "denied", "unknown")

LIST_AUDIT = ReadOperation("audit", permission="audit.list", scope=Scope.FILTERED, redact=False)
# The chain spans all environments, so only the whole log can be verified.
VERIFY_AUDIT = ReadOperation("audit_verify", permission="audit.verify", redact=False)
EXPORT_AUDIT = ReadOperation("audit_export", permission="audit.export", redact=False)
GET_AUDIT_STREAM = ReadOperation("audit_stream", permission="audit.verify", redact=False)
# The gateway checks CSRF tokens itself, and reports a refusal so that it is recorded.
REPORT_CSRF_REFUSAL = ReadOperation("csrf_check", permission=SIGNED_IN, redact=False)
