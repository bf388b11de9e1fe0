"""The definition of an operation, and the starting points that operations share."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from enum import Enum, auto

from chaos.kubernetes.release import Release


class Requests(Enum):
    """When orders are sent, and whether they may fail."""

    DURING = auto()
    """They are sent throughout, and none may fail."""
    WAITING_MAY_FAIL = auto()
    """They are sent throughout, and only a caller that waits for its payment may get an error."""
    MAY_FAIL = auto()
    """They are sent throughout, and only accepted ones must be paid."""
    AFTERWARDS = auto()
    """The operation creates the cluster. No order may fail once it has ended."""
    NEVER = auto()


async def serving(release: Release, *, uses_helm: bool = True) -> None:
    """Make sure that three voters serve the shop, and install a new cluster if necessary."""
    if not release.is_serving or release.uses_helm != uses_helm:
        await release.uninstall()
        release.uses_helm = uses_helm
        await release.apply(await release.new_values())
        await release.deploy_shop()


async def serving_without_helm(release: Release) -> None:
    """Do the same with manifests that kubectl applies."""
    await serving(release, uses_helm=False)


async def nothing_installed(release: Release) -> None:
    """Remove any release and its volumes."""
    await release.uninstall()
    release.uses_helm = True


@dataclass(frozen=True, slots=True)
class Operation:
    """A routine operation. `perform` returns what it observed, or raises `OperationFailed`."""

    name: str
    perform: Callable[[Release], Awaitable[str]]
    requests: Requests = Requests.DURING
    prepare: Callable[[Release], Awaitable[None]] = serving
