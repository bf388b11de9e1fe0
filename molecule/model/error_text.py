"""Word an exception from Python or from a library for a user who does not program in Python.

A message that is already plain, such as a server's own error, is kept as it is.
"""

import errno
import re
from collections.abc import Iterator
from typing import Any, Final

_DEPTH_MAX: Final = 20
_QUOTED_MAX: Final = 60
_NETWORK: Final = {
    errno.ECONNREFUSED: "the connection was refused",
    errno.ECONNRESET: "the connection was reset by the other side",
    errno.ECONNABORTED: "the connection was aborted",
    errno.EPIPE: "the connection was closed by the other side",
    errno.EHOSTUNREACH: "there is no route to the host",
    errno.ENETUNREACH: "the network is unreachable",
    errno.ETIMEDOUT: "the connection timed out",
}
_ERRNO: Final = re.compile(r"\[Errno (-?\d+)\] ?")
_INTERNALS: Final = re.compile(
    r"\[Errno |Connect call failed|ssl:\w|\[SSL|_ssl\.c|<class '|object at 0x|\wError\("
)
_ADDRESS: Final = re.compile(r"\('([\w.:-]+)', (\d+)[,)]")
_CONVERSION: Final = re.compile(
    r"(?:invalid literal for (int)\(\) with base \d+|could not convert string to (float)"
    r"|Invalid (isoformat) string): b?(.*)",
    re.DOTALL,
)
_CONVERTED_TO: Final = {
    "int": "a whole number",
    "float": "a number",
    "isoformat": "an ISO 8601 date",
}
_TYPE_MISMATCH: Final = re.compile(
    r"unsupported operand|not supported between|object (?:is not|has no|of type|cannot)"
    r"|argument must be|can only concatenate|must be \w+, not|indices must be|unhashable type"
)
_NAME_PART: Final = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z0-9]+")
_KINDS: Final[tuple[tuple[Any, str], ...]] = (
    (type(None), "null"),
    (bool, "a boolean"),
    (int | float, "a number"),
    (str, "a string"),
    (bytes | bytearray, "binary data"),
    (list | tuple, "a list"),
    (dict, "an object"),
)


def kind_of(value: object) -> str:
    """Name the type of a value as a process author knows it, such as `a list` or `null`."""
    known = (name for kind, name in _KINDS if isinstance(value, kind))
    return next(known, f"a value of type {_in_words(type(value).__name__)}")


def describe(error: BaseException) -> str:
    """Return the cause of `error` without class names, error numbers or Python's notation."""
    text = str(error)
    if builtin := _describe_builtin(error, text):
        return builtin
    if text and not _INTERNALS.search(text):
        return text
    # The system's own wording starts with a capital letter. Anything else is more specific.
    own = (error.strerror or "") if isinstance(error, ConnectionError) else ""
    if own[:1].islower() and not _INTERNALS.search(own):
        return own
    for cause in exception_chain(error):
        if network := _describe_network(cause):
            return f"{address}: {network}" if (address := _address(error)) else network
    if isinstance(error, OSError) and error.strerror:
        reason = error.strerror[0].lower() + error.strerror[1:]
        return f"{error.filename}: {reason}" if isinstance(error.filename, str) else reason
    inner = next((each for each in exception_chain(error) if each is not error), None)
    if inner is not None and repr(inner) in text:
        return text.replace(repr(inner), describe(inner))
    return _ERRNO.sub("", text) or _in_words(type(error).__name__.removesuffix("Error")) or "error"


def describe_at(address: str, error: BaseException) -> str:
    """Return the cause of `error` after the server's address, which the cause may already name."""
    return f"{address}: {describe(error).removeprefix(f'{address}: ')}"


def exception_chain(error: BaseException) -> Iterator[BaseException]:
    """Yield the error and all errors that it wraps, outermost first."""
    queue, seen = [error], set[int]()
    while queue and len(seen) < _DEPTH_MAX:
        current = queue.pop(0)
        if id(current) in seen:
            continue
        seen.add(id(current))
        yield current
        wrapped = [
            current.__cause__,
            current.__context__,
            getattr(current, "orig", None),
            *current.args,
        ]
        if isinstance(current, BaseExceptionGroup):
            wrapped += current.exceptions
        queue += [item for item in wrapped if isinstance(item, BaseException)]


def leaf_errors(error: BaseException) -> Iterator[BaseException]:
    """Yield the individual errors of an exception group at any depth, or else the error itself."""
    if isinstance(error, BaseExceptionGroup):
        for inner in error.exceptions:
            yield from leaf_errors(inner)
    else:
        yield error


def _describe_builtin(error: BaseException, text: str) -> str:
    match error:
        case UnicodeDecodeError():
            return f"the byte at offset {error.start} is not valid {error.encoding.upper()}"
        case UnicodeEncodeError():
            character = f"U+{ord(error.object[error.start : error.start + 1] or ' '):04X}"
            return f"the character {character} cannot be written as {error.encoding.upper()}"
        case KeyError() if text:
            return f"{text[:_QUOTED_MAX]} is missing"
        case ValueError() if match := _CONVERSION.match(text):
            target = _CONVERTED_TO[match[1] or match[2] or match[3]]
            return f"{match[4][:_QUOTED_MAX]} is not {target}"
        case TypeError() | AttributeError() if _TYPE_MISMATCH.search(text):
            is_null = "NoneType" in text
            return "a value is null or missing" if is_null else "a value has the wrong type"
    fixed = (
        (IndexError, "a list has fewer items than expected"),
        (ZeroDivisionError, "division by zero"),
        (OverflowError, "a number is too large"),
        (RecursionError, "the data is nested too deeply"),
        (MemoryError, "out of memory"),
    )
    if isinstance(error, ArithmeticError) and "<class 'decimal." in text:
        return "a value is not a valid decimal number"
    return next((words for kind, words in fixed if isinstance(error, kind)), "")


def _describe_network(cause: BaseException) -> str:
    # This pure layer cannot import `ssl` or `socket`, so their errors are recognized by shape.
    if isinstance(detail := getattr(cause, "verify_message", None), str):
        return f"the certificate is not trusted: {detail}"
    if hasattr(cause, "library") and isinstance(reason := getattr(cause, "reason", None), str):
        return f"the TLS handshake failed: {reason.replace('_', ' ').lower()}"
    if type(cause).__name__ == "gaierror":
        return "the host name cannot be resolved (DNS)"
    if isinstance(cause, TimeoutError):
        return "timed out"
    if not isinstance(cause, OSError) or type(cause).__name__.startswith("SSL"):
        return ""
    # `errno` is lost when a host has several addresses.
    quoted = _ERRNO.search(str(cause))
    return _NETWORK.get(cause.errno or (int(quoted[1]) if quoted else 0), "")


def _address(error: BaseException) -> str:
    host, port = getattr(error, "host", None), getattr(error, "port", None)
    if not (host and port) and (match := _ADDRESS.search(str(error))):
        host, port = match.groups()
    if not (isinstance(host, str) and port):
        return ""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _in_words(class_name: str) -> str:
    return " ".join(_NAME_PART.findall(class_name)).lower()
