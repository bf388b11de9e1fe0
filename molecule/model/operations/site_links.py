"""The operations that add and remove sites at a hub, and connect a site to its hub."""

from typing import Final, TypedDict

from molecule.model.operations.base import ActionOperation, NoArguments


class AddSiteArguments(TypedDict):
    """The labels of a site, and the options of its enrolment token."""

    labels: dict[str, str]
    lifetime_ms: int
    renew: bool


class LabelSiteArguments(TypedDict):
    """The labels to set, and the keys of those to remove."""

    labels: dict[str, str]
    remove: list[str]


class ConnectArguments(TypedDict, total=False):
    """An enrolment token, and how to reach the hub. Omitted values are left unchanged."""

    token: str
    addresses: list[str]
    proxy: str


ADD_SITE: Final = ActionOperation(
    "add_site", AddSiteArguments, permission="site.add", idempotent=False, redact=False
)
LABEL_SITE: Final = ActionOperation(
    "label_site", LabelSiteArguments, permission="site.label", idempotent=True, redact=False
)
REMOVE_SITE: Final = ActionOperation(
    "remove_site", NoArguments, permission="site.remove", idempotent=False, redact=False
)
CONNECT_SITE: Final = ActionOperation(
    "connect_site", ConnectArguments, permission="site.connect", idempotent=True, redact=False
)
DISCONNECT_SITE: Final = ActionOperation(
    "disconnect_site", NoArguments, permission="site.connect", idempotent=False, redact=False
)
