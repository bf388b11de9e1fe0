"""Define what the audit stream needs from a protocol, and the TLS setup that protocols share."""

import os
import socket
import ssl
from collections.abc import Mapping, Sequence
from typing import Any, Protocol

from molecule.model.settings.audit_settings import AuditStreamSettings
from molecule.support import tls_client

Record = Mapping[str, Any]


class DeliveryFailed(Exception):
    """The receiver may lack some records of a batch. The message gives the cause and the fix."""


class Sink(Protocol):
    """A client of one receiver."""

    async def deliver(self, records: Sequence[Record]) -> None:
        """Return once the receiver has all records, or raise `DeliveryFailed`.

        An empty batch only checks that the receiver is reachable.
        """
        ...


def is_warning(record: Record) -> bool:
    """Return whether a record is sent with the severity of a warning."""
    return record["outcome"] in ("denied", "failed", "unknown")


def tls_context(settings: AuditStreamSettings) -> ssl.SSLContext:
    """Read the TLS files, so that a renewed certificate needs no restart. Blocks."""
    files = "audit_stream.ca"
    try:
        context = tls_client.create_context(settings.ca)
        if settings.certificate:
            files = "audit_stream.certificate and audit_stream.key"
            # Without a password, OpenSSL would prompt for that of an encrypted key.
            context.load_cert_chain(settings.certificate, settings.key, password="")
    except OSError as error:
        reason = "invalid PEM data" if isinstance(error, ssl.SSLError) else error.strerror
        raise DeliveryFailed(f"cannot load {files}: {reason}") from error
    return context


def connection_failure(error: BaseException) -> DeliveryFailed:
    """Describe a network error by its root cause."""
    while not isinstance(error, OSError) and (cause := error.__cause__ or error.__context__):
        error = cause
    check = "that the receiver is running, and that this node can reach it"
    match error:
        case ssl.SSLCertVerificationError():
            problem = f"the receiver's certificate is not trusted ({error.verify_message})"
            check = "audit_stream.ca and the host name in audit_stream.url"
        case ssl.SSLError() | ConnectionResetError() | BrokenPipeError():
            reason = str(getattr(error, "reason", None) or "closed early").replace("_", " ")
            problem = f"the connection failed ({reason.lower()})"
            check = "the receiver's log and TLS settings, and audit_stream.certificate"
        case TimeoutError():
            problem = "the receiver did not respond within audit_stream.timeout_ms"
        case socket.gaierror():
            problem, check = "the host name was not found", "audit_stream.url and DNS"
        case OSError(errno=int(number)):
            problem = os.strerror(number).lower()
        case _:
            problem = str(error)
    return DeliveryFailed(f"{problem}; check {check}")
