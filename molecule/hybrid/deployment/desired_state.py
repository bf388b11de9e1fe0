"""Track, on the hub's leader, what each attached environment needs and what its sites report."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from molecule.hybrid.deployment.releases import Release
from molecule.hybrid.deployment.rollout_stages import Rollout, SiteProgress, SiteState
from molecule.model.hybrid.deployment import CredentialStamp, EnvironmentStatus, Problem
from molecule.node.access.records.site_attachment_records import Attachment


@dataclass(slots=True)
class Observation:
    """What the leader knows about one environment at one site."""

    status: EnvironmentStatus | None = None
    observed_at_ms: int = 0
    """The hub's time when it asked for `status`."""
    release: str = ""
    """The release to which `state`, `failures` and `problem` refer."""
    state: SiteState = "unknown"
    failures: int = 0
    problem: Problem | None = None
    is_held: bool = False
    """The site replaces another cluster, and waits for a position to start from."""
    stamps: Mapping[str, CredentialStamp] = field(default_factory=dict)
    """The values to which the credentials in `status` refer."""
    credential_problems: dict[str, Problem] = field(default_factory=dict)


@dataclass(slots=True)
class AttachedEnvironment:
    """An attached environment with its sites."""

    name: str
    attachment: Attachment
    stages: Mapping[str, int] = field(default_factory=dict)
    """The index of each attached site's stage."""
    release: Release | None = None
    rollout: Rollout | None = None
    observations: dict[str, Observation] = field(default_factory=dict)

    @property
    def release_id(self) -> str:
        """The ID of the release; empty before the first apply."""
        return self.release.id if self.release else ""

    def current_rollout(self) -> Rollout | None:
        """Return the rollout, unless it has not been restarted for the latest change yet."""
        rollout = self.rollout
        wanted = (self.release_id, self.attachment.stages)
        return rollout if rollout and (rollout.release, rollout.stages) == wanted else None

    def reaches(self, site: str) -> bool:
        """Return whether the site may receive the release now."""
        rollout, stage = self.current_rollout(), self.stages.get(site)
        return rollout is not None and stage is not None and rollout.reaches(stage)

    def is_watching(self, site: str) -> bool:
        """Return whether the next stage depends on the executions at this site."""
        rollout = self.current_rollout()
        if rollout is None or rollout.is_in_last_stage:
            return False
        return self.stages.get(site) == rollout.stage

    def is_held(self, site: str) -> bool:
        """Return whether the site was last seen waiting for a position to start from."""
        return site in self.observations and self.observations[site].is_held

    def progress(self, site: str) -> SiteProgress:
        """Return the site's state with respect to the current release."""
        seen, stage = self.observations.get(site), self.stages[site]
        if seen is None or seen.release != self.release_id:
            return SiteProgress(site, stage, "unknown")
        return SiteProgress(site, stage, seen.state, seen.failures, seen.observed_at_ms)
