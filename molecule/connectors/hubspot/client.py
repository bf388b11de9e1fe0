"""The HubSpot client: an `http` client that knows HubSpot's errors and rate limits."""

import re
from collections.abc import Callable
from typing import Any, Final

from molecule import sdk
from molecule.sdk import Config, Field
from molecule.sdk.http import JsonApi, Response, reclassified, standalone_call

ERRORS: Final = (
    "transient.definite: no connection, `rate_limit`, `daily_limit`, `locked` or `migrating`. "
    "transient.unknown: timeout or 5xx after sending. permanent: `credential`, or a rejected "
    "request with HubSpot's `category` as the code."
)
OBJECT: Final = Field.text("Object type, such as `contacts`, `deals` or `2-123456`.")
_OBJECT_TYPE: Final = re.compile(r"[A-Za-z0-9_-]+")
_RECORD_ID: Final = re.compile(r"[0-9]{1,20}")
_RETRY_MS: Final = {"SECONDLY": 1_000, "DAILY": 900_000}
"""The delay after a 429, by the name of the exceeded policy."""
_ROLLING_WINDOW_MS: Final = 10_000
_LOCK_MS: Final = 2_000
_BUSY: Final = {423: "locked", 477: "migrating"}
_ERROR_OBJECT: Final = re.compile(rb'\s*\{\s*"status"\s*:\s*"error"')


class HubSpot(JsonApi):
    """The client of a `hubspot` connection."""

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        super().__init__(settings, credential)
        self.api_version = settings.text("api_version")
        if not re.fullmatch(r"20\d\d-\d\d", self.api_version):
            raise sdk.InvalidConfig("api_version: must be a year and a month, such as 2026-09")

    async def test(self) -> str:
        """Read the account's id."""
        response = await self.request(
            "GET", f"/account-info/{self.api_version}/details", standalone_call()
        )
        return f"signed in to HubSpot account {(await response.json()).get('portalId')}"

    def is_refusal(self, request: sdk.Request, response: Response) -> bool:
        """Recognize HubSpot's error object."""
        del request
        return _ERROR_OBJECT.match(response.content) is not None

    def explain(self, error: sdk.StepError, status: int, body: Any) -> sdk.StepError:
        """Use HubSpot's category and message, and wait as long as an exceeded limit requires."""
        details = body if isinstance(body, dict) else {}
        code, reason = describe_error(details)
        message = f"HubSpot responded with {status}: {reason}"
        definite = sdk.ErrorClass.TRANSIENT_DEFINITE
        if status == 429:
            policy = str(details.get("policyName"))
            code, advice = "rate_limit", "set a lower `rate` on the connection"
            if policy == "DAILY":
                code, advice = "daily_limit", "the limit resets at the account's midnight"
            delay_ms = _RETRY_MS.get(policy, _ROLLING_WINDOW_MS)
            return reclassified(
                error, f"{message}; {advice}", code, definite, retry_after_ms=delay_ms
            ).blaming(sdk.Blame.OVERLOAD)
        if status in _BUSY:
            return reclassified(error, message, _BUSY[status], definite, retry_after_ms=_LOCK_MS)
        if "category" not in details:
            return error
        if status in (401, 403):
            message += "; check the connection's credential and the app's scopes"
            # A missing scope concerns one kind of object, and must not pause the others.
            facts = {**error.facts, "login_rejected": status == 401}
            return sdk.StepError(
                message, error_class=error.error_class, error_code="credential", **facts
            )
        return reclassified(error, message, code, error.error_class)


def describe_error(error: dict[str, Any]) -> tuple[str, str]:
    """Return the code and the message of an error of a response or of one record."""
    message = " ".join(str(error.get("message", "no reason given")).split())
    return str(error.get("category", "rejected")), message[:1000]


def object_type(config: Config, field: str) -> str:
    """Return a field that names an object type. Raises `InvalidConfig`."""
    name = config.text(field)
    if not _OBJECT_TYPE.fullmatch(name):
        raise sdk.InvalidConfig(
            f"{field}: {name!r} is not an object type such as contacts or 2-123456"
        )
    return name


def record_id(value: Any, field: str) -> str:
    """Return a record's id as a string, or raise a data error."""
    if not _RECORD_ID.fullmatch(str(value)):
        raise sdk.data_error(f"{field}: must be the numeric id of a HubSpot record", field=field)
    return str(value)


def property_text(value: Any, field: str) -> str:
    """Return a property's value as HubSpot stores it. Null is empty, and a list is `a;b`."""
    if isinstance(value, dict | bytes):
        raise sdk.data_error(
            f"{field}: must be a string, number, boolean, null or list", field=field
        )
    if isinstance(value, list):
        return ";".join(property_text(item, field) for item in value)
    if value is None:
        return ""
    return value if isinstance(value, str) else sdk.encode_value(value, in_order=True).decode()
