"""Operations with which a hub installs a signed release bundle at its sites."""

from typing import Annotated, Final, TypedDict

from pydantic import Field

from molecule.model.hybrid.upgrades import BundleSignature
from molecule.model.operations.declaration.base import ActionOperation, NoArguments, ReadOperation
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.declaration.routes import CustomRoute, JsonBody, Route
from molecule.model.operations.hybrid.sites import AttachArguments
from molecule.model.responses.administration.upgrades import BundleUploadShape, SiteUpgradeShape

PART_FILE: Final = "part"


class UploadArguments(TypedDict):
    """The size of a bundle, and the position in it of the request's file `PART_FILE`."""

    size_bytes: int
    offset: int


class StartUpgradeArguments(AttachArguments):
    """A bundle's signature, and either sites and stages, or the environment that has them."""

    signature: Annotated[BundleSignature, Field(description="The bundle's `.sig` file.")]
    environment: Annotated[str, Field("", description="Use its sites, stages and soak time.")]


UPLOAD_BUNDLE: Final = ActionOperation(
    "upload_bundle",
    UploadArguments,
    permission="site.upgrade",
    idempotent=True,
    response=BundleUploadShape,
    runs=Local.LINK,
    audit_as="site.upload_bundle",
    route=CustomRoute("PUT /site-upgrade/bundles/{sha256}"),
)
START_SITE_UPGRADE: Final = ActionOperation(
    "start_site_upgrade",
    StartUpgradeArguments,
    permission="site.upgrade",
    idempotent=False,
    response=SiteUpgradeShape,
    runs=Local.LINK,
    route=Route(
        "POST /site-upgrade",
        "Start to install an uploaded bundle at sites.",
        tag="sites",
        body=JsonBody("SiteUpgradeBody", without=("failures_max",)),
    ),
)
CANCEL_SITE_UPGRADE: Final = ActionOperation(
    "cancel_site_upgrade",
    NoArguments,
    permission="site.upgrade",
    idempotent=False,
    response=SiteUpgradeShape,
    runs=Local.LINK,
    audit_as="site.cancel_upgrade",
    route=Route(
        "DELETE /site-upgrade",
        "Cancel the upgrade of sites. A node that is installing the bundle finishes.",
        tag="sites",
    ),
)
GET_SITE_UPGRADE: Final = ReadOperation(
    "site_upgrade",
    permission="site.read",
    response=SiteUpgradeShape,
    runs=Local.LINK,
    route=Route(
        "GET /site-upgrade",
        "Show the progress of the latest upgrade at each site and node.",
        tag="sites",
    ),
)
