"""Decide what a site shares with its hub and lets it do. Only the site's own policy counts."""

from collections.abc import Callable, Iterator
from fnmatch import fnmatchcase

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.access import AccessRecord
from molecule.hybrid.policy.stored_policy import (
    RECORD_NAME,
    STORED_POLICY,
    StoredPolicy,
    effective,
    entries_of,
    is_covered,
)
from molecule.model.errors import MoleculeError
from molecule.model.hybrid import policy_refusals
from molecule.model.settings.hybrid_settings import Allowed, EnvironmentOptIns, Shared, SiteSettings


class Residency:
    """A site's policy. It can change at any time, so callers must not keep its answers.

    Without an environment, the methods count only the opt-ins of the whole site.
    """

    def __init__(self, file: SiteSettings, state: Callable[[], ClusterState] | None = None) -> None:
        self._file, self._state = file, state
        self._record: AccessRecord | None = None
        self._settings = file

    @property
    def settings(self) -> SiteSettings:
        """The settings that apply now. The same object is returned until they change."""
        record = self._state().access.get(STORED_POLICY.name, RECORD_NAME) if self._state else None
        if record is not self._record:
            stored = STORED_POLICY.decode(record) if record else StoredPolicy()
            self._record, self._settings = record, effective(self._file, stored)
        return self._settings

    def shares_somewhere(self, kind: Shared) -> bool:
        """Return whether any environment shares this kind of data."""
        opt_ins = self.settings.per_environment.values()
        return self.shares(kind) or any(kind in each.share for each in opt_ins)

    def shared(self, environment: str = "") -> frozenset[Shared]:
        """Return the kinds of data that the site shares."""
        return frozenset(kind for each in self._opt_ins(environment) for kind in each.share)

    def shares(self, kind: Shared, environment: str = "") -> bool:
        """Return whether the site has opted in to sharing this kind of data."""
        return kind in self.shared(environment)

    def allows(self, opt_in: Allowed, environment: str = "") -> bool:
        """Return whether the site has opted in to this group of operations."""
        return opt_in in self.allowed(environment)

    def allowed(self, environment: str = "") -> frozenset[Allowed]:
        """Return the groups of operations to which the site has opted in."""
        return frozenset(opt_in for each in self._opt_ins(environment) for opt_in in each.allow)

    def is_narrower_than(self, earlier: SiteSettings) -> bool:
        """Return whether the policy now withholds a response that earlier settings permitted."""
        if self.settings is earlier:
            return False
        before, now = entries_of(earlier), entries_of(self.settings)
        names = ("share", "allow", "environments")
        return not all(is_covered(entry, now[name]) for name in names for entry in before[name])

    def includes(self, environment: str) -> bool:
        """Return whether the hub may see and deploy to an environment."""
        return any(fnmatchcase(environment, pattern) for pattern in self.settings.environments)

    def require_shared(self, kind: Shared, environment: str, what: str) -> None:
        """Raise `Forbidden` unless a kind of data is shared. `what` names the request."""
        if not self.shares(kind, environment):
            raise policy_refusals.not_shared(what, kind, environment)

    def require_allowed(self, opt_in: Allowed, environment: str, what: str) -> None:
        """Raise `Forbidden` unless a group of operations is allowed. `what` names the request."""
        if not self.allows(opt_in, environment):
            raise policy_refusals.not_allowed(what, opt_in, environment)

    def require_control(self) -> None:
        """Raise `Forbidden` unless the site accepts changes from its hub."""
        if not self.settings.allow_control:
            raise policy_refusals.no_control()

    def filter_error(self, error: MoleculeError, environment: str = "") -> MoleculeError:
        """Return the error without its message and facts, unless those are shared."""
        if policy_refusals.is_refusal(error) or self.shares("error_messages", environment):
            return error
        filtered = type(error).__new__(type(error))
        vars(filtered).update(vars(error))
        MoleculeError.__init__(
            filtered,
            f"the site responded with {error.code}, and does not share error messages "
            f"(`site.share`); see `molecule why {error.code}`, or run "
            f"{policy_refusals.command('site.share', 'error_messages', environment)} at the site",
        )
        return filtered

    def _opt_ins(self, environment: str) -> Iterator[SiteSettings | EnvironmentOptIns]:
        settings = self.settings
        yield settings
        if environment:
            for pattern, opt_ins in settings.per_environment.items():
                if fnmatchcase(environment, pattern):
                    yield opt_ins
