"""Keep a process's response from acting as the origin that listeners share with the API.

A page from a `respond` step could otherwise call the API with its visitor's session. The sandbox
gives the page an origin of its own. A browser enforces every policy that it receives, so the
process's own policy cannot lift the sandbox.

The sandbox also takes away a page's storage and its same-origin requests. It is therefore applied
only if users can sign in, which is when there can be a session to protect.
"""

from collections.abc import Iterable
from typing import Final

from molecule.api.middleware.request_handling import NO_CONTENT_POLICY
from molecule.api.middleware.session_cookie import COOKIE_PREFIX

_POLICY_HEADER: Final = "content-security-policy"
SANDBOX: Final = (
    "sandbox allow-downloads allow-forms allow-modals allow-popups "
    "allow-popups-to-escape-sandbox allow-scripts"
)
_ORIGIN_WIDE_HEADERS: Final = frozenset(
    {"alt-svc", "clear-site-data", "nel", "report-to", "set-cookie", "strict-transport-security"}
)
"""The headers that a browser applies to the whole origin, even from a sandboxed response."""


def response_headers(
    headers: Iterable[tuple[str, str]], *, has_sign_in: bool
) -> list[tuple[str, str]]:
    """Return the headers to send for those that a `respond` step has set."""
    lowered = ((name.lower(), value) for name, value in headers)
    kept = [header for header in lowered if _is_allowed(*header, has_sign_in=has_sign_in)]
    if all(name != _POLICY_HEADER for name, _ in kept):
        kept.append((_POLICY_HEADER, NO_CONTENT_POLICY))
    if has_sign_in:
        kept.append((_POLICY_HEADER, SANDBOX))
    return kept


def _is_allowed(name: str, value: str, *, has_sign_in: bool) -> bool:
    # These two stay in the browser, so they would take effect when sign-in is enabled later.
    if name == "service-worker-allowed":
        return False
    if name == "set-cookie" and COOKIE_PREFIX.lower() in value.lower():
        return False
    return not (has_sign_in and name in _ORIGIN_WIDE_HEADERS)
