"""Record what a hub has told each site, and where it holds because the site knows more."""

from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass, field
from typing import Any, Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.credential import Credential, CredentialName
from molecule.model.schemas.hybrid.recovery import DifferenceKind
from molecule.node.access.records import site_attachment_records
from molecule.node.access.records.record_store import RecordKind

ABSENT: Final = "absent"
_LISTED_MAX: Final = 5


@dataclass(frozen=True, slots=True)
class Difference:
    """One thing that the hub and a site have differently."""

    kind: DifferenceKind
    name: str
    hub: str
    site: str
    is_needed: bool = False
    """A credential that the hub lacks, and that the site's processes use."""
    is_revoked: bool = False
    """A credential that an operator has deleted at the hub."""


@dataclass(frozen=True, slots=True)
class Hold:
    """The last comparison with a site that knows more than the hub."""

    since_ms: int
    revision: str
    """The site's revision, which the hub continues from after a decision."""
    differences: tuple[Difference, ...]


@dataclass(frozen=True, slots=True)
class Ledger:
    """What the hub knows about one environment at one site, under `SITE/ENVIRONMENT`."""

    revision: str = ""
    wanted: str = ""
    """The digest of the desired state to which `revision` refers."""
    basis: tuple[int, int] = (0, 0)
    """The result of `basis` when the hub last knew everything that the site did."""
    credentials: tuple[str, ...] = ()
    """The names that the hub has had for the site, so that a deletion is recognized."""
    kept_credentials: dict[str, str] = field(default_factory=dict)
    """The site keeps each of these as it is, while the hub's value has this stamp."""
    kept_bindings: dict[str, str] = field(default_factory=dict)
    """The site keeps each of these as it is, while the hub's binding has this digest."""
    outdated_credentials: dict[str, str] = field(default_factory=dict)
    """The stamps of the hub's values that the site had replaced or deleted when it was adopted."""
    hold: Hold | None = None


LEDGERS: Final = RecordKind("site_ledger", Ledger)


def basis(state: ClusterState) -> tuple[int, int]:
    """Return a value that changes when the hub is restored, and that no empty ledger has."""
    return state.generation.restored_at_ms, 1


def ledger(state: ClusterState, site: str, environment: str) -> Ledger:
    """Return the record of an environment at a site, which is empty before the first contact."""
    record = state.access.get(LEDGERS.name, f"{site}/{environment}")
    return LEDGERS.decode(record) if record else Ledger()


def holds(state: ClusterState, environment: str = "") -> Iterator[tuple[str, str, Hold]]:
    """Yield the site, the environment and the hold, for one environment or for all."""
    for name, record in sorted(state.access.kinds.get(LEDGERS.name, {}).items()):
        site, _, own = name.partition("/")
        is_listed = environment in ("", own) and state.access.get("site", site) is not None
        if is_listed and (hold := LEDGERS.decode(record).hold):
            yield site, own, hold


def shared_stamp(credential: Credential) -> str:
    """Return the stamp of a credential for all sites."""
    # The time tells apart the versions that a restored hub uses again.
    return f"{credential.version}@{credential.set_at_ms}"


def outdated_stamps(state: ClusterState, environment: str) -> set[tuple[str, str]]:
    """Return the name and the stamp of each value that an adoption has shown to be outdated."""
    return {
        each
        for name, record in state.access.kinds.get(LEDGERS.name, {}).items()
        if name.partition("/")[2] == environment
        for each in LEDGERS.decode(record).outdated_credentials.items()
    }


def outdated_message(environment: str, name: str) -> str:
    """Explain that the hub's value of a credential is outdated, and how to fix that."""
    return (
        f"the hub's value of the credential {name} is older than that of an adopted site, so a "
        "site that needs it gets no first deployment until you run `molecule credential set "
        f"{name} --environment {environment}` at the hub, or delete the credential there"
    )


def outdated_warnings(state: ClusterState, environment: str) -> list[str]:
    """Return a warning for each credential for all sites whose value at the hub is outdated."""
    return [
        outdated_message(environment, name)
        for name, stamp in sorted(outdated_stamps(state, environment))
        if (shared := state.credentials.get(CredentialName(environment, name)))
        and shared_stamp(shared) == stamp
    ]


def message(site: str, environment: str) -> str:
    """Explain a hold, and how to end it."""
    target = f"{environment} --site {site}"
    return (
        "the site has changes that this hub does not know, because the hub was restored or is "
        f"new, so the hub sends it nothing for {environment}; see `molecule site differences`, "
        f"then run `molecule site adopt {target}` or `molecule site overwrite {target}`"
    )


def view(site: str, environment: str, hold: Hold) -> dict[str, Any]:
    """Return a hold as the API shows it."""
    shown = ("kind", "name", "hub", "site")
    return {
        "site": site,
        "environment": environment,
        "since_ms": hold.since_ms,
        "message": message(site, environment),
        "differences": [{key: asdict(each)[key] for key in shown} for each in hold.differences],
    }


def views(state: ClusterState) -> list[dict[str, Any]]:
    """Return all holds as the API shows them."""
    return [view(*each) for each in holds(state)]


def warnings(
    state: ClusterState,
    environment: str,
    *,
    only_site: str = "",
    may_name: Callable[[str], bool] = lambda _site: True,
) -> list[str]:
    """Return why a change to an environment will not, or may not, reach some of its sites."""
    if not site_attachment_records.has_sites(state, environment):
        return []
    attached = site_attachment_records.attached_clusters(state, environment) or []
    held, unchecked = [], []
    for site in attached:
        if only_site not in ("", site):
            continue
        own = ledger(state, site, environment)
        if own.hold:
            held.append(site)
        elif own.revision and own.basis[0] != state.generation.restored_at_ms:
            unchecked.append(site)
    found = []
    if held:
        found.append(
            f"{environment} is held at {site_names(held, may_name)}, because this hub was "
            "restored or is new and lacks later changes. This change does not take effect there "
            "until the two agree: see `molecule site differences`, then run `molecule site adopt "
            f"{environment}` or `molecule site overwrite {environment}`"
        )
    if unchecked:
        found.append(
            f"this hub has not heard from {site_names(unchecked, may_name)} since its restore; "
            f"{environment} will be held wherever the site has later changes"
        )
    return found


def site_names(sites: list[str], may_name: Callable[[str], bool]) -> str:
    """List the first sites that the caller may see, and count the others."""
    named = [site for site in sites if may_name(site)][:_LISTED_MAX]
    if not named:
        return "sites that you may not see"
    others = len(sites) - len(named)
    return ", ".join(named) + (f" and {others} more" if others else "")
