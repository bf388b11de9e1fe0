"""Check a deployment against its environment's outbound allow list and credential bindings."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Self

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.views import outbound_views
from molecule.model.errors import CredentialNotApproved, Finding, InvalidProcess
from molecule.model.settings.credential_bindings import BindingPolicy, CredentialUse
from molecule.model.settings.outbound_list import Destination, OutboundList
from molecule.node.queries.deployed.source_files import SourceQueries


@dataclass(frozen=True, slots=True)
class Uses:
    """The destinations and the secrets of a deployment, each with the setting that names it."""

    destinations: tuple[tuple[str, Destination], ...] = ()
    credentials: tuple[CredentialUse, ...] = ()

    @classmethod
    async def of_packages(
        cls,
        sources: SourceQueries,
        packages: Iterable[bytes],
        settings: bytes,
        *,
        with_routes: bool = True,
    ) -> Self:
        """Have a worker list the uses of these packages and of the notification routes."""
        described = await sources.destinations(list(packages), settings)
        destinations = (
            (setting, Destination(**destination))
            for each in described
            for setting, destination in each["destinations"]
            if with_routes or not setting.startswith("routes.")
        )
        credentials = (
            CredentialUse(setting, reference, Destination(**destination))
            for each in described
            for setting, reference, destination in each["credential_uses"]
            if with_routes or not setting.startswith("routes.")
        )
        return cls(tuple(dict.fromkeys(destinations)), tuple(dict.fromkeys(credentials)))


def is_restricted(state: ClusterState, environment: str) -> bool:
    """Return whether this cluster runs the environment under an allow list or with bindings."""
    return state.runs_here(environment) and bool(
        outbound_views.stored_list(state, environment)
        or outbound_views.encoded_bindings(state, environment)
    )


def require_allowed(
    state: ClusterState, environment: str, uses: Uses, policy: BindingPolicy
) -> None:
    """Raise `InvalidProcess` with all refusals, or `CredentialNotApproved` if only bindings do."""
    stored, file = (
        outbound_views.stored_list(state, environment),
        f"environments/{environment}.yaml",
    )
    allowed = OutboundList.decode(stored) if stored else None
    unlisted = tuple(
        Finding(file, 1, 1, setting, refusal.message(environment))
        for setting, destination in uses.destinations
        if allowed and (refusal := allowed.refusal(destination))
    )
    unapproved = tuple(
        Finding(file, 1, 1, setting, message)
        for setting, reference, destination in uses.credentials
        if (message := policy.refusal(environment, reference, destination))
    )
    if unlisted:
        raise InvalidProcess(unlisted + unapproved)
    if unapproved:
        raise CredentialNotApproved(unapproved)
