"""Explain why a target system is unreachable, for `Connector.test`.

Libraries wrap network errors in their own exception types. This module searches the whole exception
chain for the root cause, so connectors need not know how each library wraps it.
"""

import errno
import socket
import ssl
from typing import Final

from molecule.model import error_text
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

_MESSAGE_LENGTH_MAX: Final = 300
_REFUSED: Final = f"[Errno {errno.ECONNREFUSED}]"
"""Matched in the message, because `errno` is lost when a host has several addresses."""


def unreachable(error: BaseException, target: str) -> StepError:
    """Return the error to raise after contacting `target` (`host:port`) failed.

    The `error_code` is `unknown_host`, `refused`, `certificate` or `timed_out` if the cause is
    recognized. Otherwise it is the code of a `StepError`, or `unreachable`. Do not pass errors
    whose message contains secrets.
    """
    for cause in error_text.exception_chain(error):
        match cause:
            # Match on the attributes, because library subclasses of these errors may lack them.
            case ssl.SSLCertVerificationError(verify_message=str(detail)):
                return _transient_error(
                    "certificate", f"the certificate of {target} is not trusted: {detail}"
                )
            case ssl.SSLError(reason=str(detail)):
                return _transient_error(
                    "certificate", f"the TLS handshake with {target} failed: {detail}"
                )
            case socket.gaierror():
                return _transient_error(
                    "unknown_host", f"the host name of {target} cannot be resolved (DNS)"
                )
            case TimeoutError():
                return _transient_error("timed_out", f"timed out waiting for {target}")
            case OSError() if cause.errno == errno.ECONNREFUSED or _REFUSED in str(cause):
                return _transient_error(
                    "refused", f"{target} refused the connection; check the port and any firewall"
                )
    detail = error_text.describe_at(target, error)
    return _transient_error(
        error.error_code if isinstance(error, StepError) else "unreachable", detail
    )


def _transient_error(code: str, message: str) -> StepError:
    return StepError(
        message[:_MESSAGE_LENGTH_MAX], error_class=ErrorClass.TRANSIENT_DEFINITE, error_code=code
    )
