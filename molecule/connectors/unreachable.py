"""Explain why a target system is unreachable, for `Connector.test`.

Libraries wrap network errors in their own exception types. This module searches the whole exception
chain for the root cause, so connectors need not know how each library wraps it.
"""

import errno
import socket
import ssl
from collections.abc import Iterator
from typing import Final

from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

_DEPTH_MAX: Final = 20
_TOLD_MAX: Final = 300
_REFUSED: Final = f"[Errno {errno.ECONNREFUSED}]"
"""Matched in the message, because `errno` is lost when a host has several addresses."""


def unreachable(error: BaseException, target: str) -> StepError:
    """Return the error to raise after contacting `target` (`host:port`) failed.

    The `error_code` is `unknown_host`, `refused`, `certificate` or `timed_out` if the cause is
    recognized. Otherwise it is the code of a `StepError`, or `unreachable`. Do not pass errors
    whose message contains secrets.
    """
    for found in _made_from(error):
        match found:
            # Match on the attributes, because library subclasses of these errors may lack them.
            case ssl.SSLCertVerificationError(verify_message=str(told)):
                return _told("certificate", f"the certificate of {target} is not trusted: {told}")
            case ssl.SSLError(reason=str(told)):
                return _told("certificate", f"the TLS handshake with {target} failed: {told}")
            case socket.gaierror():
                return _told("unknown_host", f"the host name of {target} cannot be resolved (DNS)")
            case TimeoutError():
                return _told("timed_out", f"timed out waiting for {target}")
            case OSError() if found.errno == errno.ECONNREFUSED or _REFUSED in str(found):
                return _told(
                    "refused", f"{target} refused the connection; check the port and any firewall"
                )
    told = f"{target}: {str(error) or type(error).__name__}"
    return _told(error.error_code if isinstance(error, StepError) else "unreachable", told)


def _told(code: str, message: str) -> StepError:
    return StepError(
        message[:_TOLD_MAX], error_class=ErrorClass.TRANSIENT_DEFINITE, error_code=code
    )


def _made_from(error: BaseException) -> Iterator[BaseException]:
    """Yield the error and all errors that it wraps, outermost first."""
    line, seen = [error], set[int]()
    while line and len(seen) < _DEPTH_MAX:
        one = line.pop(0)
        if id(one) in seen:
            continue
        seen.add(id(one))
        yield one
        inside = [one.__cause__, one.__context__, getattr(one, "orig", None), *one.args]
        if isinstance(one, BaseExceptionGroup):
            inside += one.exceptions
        line += [item for item in inside if isinstance(item, BaseException)]
