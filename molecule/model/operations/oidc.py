"""The operations that sign a user in through the OIDC provider. None needs credentials."""

from typing import TypedDict

from molecule.model.operations.base import PUBLIC, ActionOperation, NoArguments, ReadOperation


class AuthorizationArguments(TypedDict):
    """The random secret that ties a sign-in to one browser."""

    secret: str


class CallbackArguments(AuthorizationArguments):
    """The query parameters of the provider's redirect, and the browser's IP address."""

    response: dict[str, str]
    address: str


class DeviceArguments(TypedDict):
    """The code of a device authorization, and the client's IP address."""

    device_code: str
    address: str


LIST_SIGN_IN_METHODS = ReadOperation("sign_in_methods", permission=PUBLIC, redact=False)
START_OIDC_SIGN_IN = ActionOperation(
    "oidc_authorize", AuthorizationArguments, idempotent=True, permission=PUBLIC, redact=False
)
START_DEVICE_SIGN_IN = ActionOperation(
    "oidc_device_authorize", NoArguments, idempotent=True, permission=PUBLIC, redact=False
)
# The provider redeems a code only once.
FINISH_OIDC_SIGN_IN = ActionOperation(
    "oidc_sign_in", CallbackArguments, idempotent=False, permission=PUBLIC, redact=False
)
POLL_DEVICE_SIGN_IN = ActionOperation(
    "oidc_device_sign_in", DeviceArguments, idempotent=False, permission=PUBLIC, redact=False
)
