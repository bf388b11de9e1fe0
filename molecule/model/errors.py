"""Define the error hierarchy from which REST, gRPC and CLI errors are derived.

    MoleculeError                code · http · retryable · definite; itself `internal`, not definite
      InvalidInput               the caller must fix the request
        InvalidProcess           carries all validation errors at once
        InvalidConfig
        UnknownComponent
        LimitExceeded            413, names the limit
      Denied                     the caller lacks a permission
        Unauthenticated · Forbidden
      NotFound                   UnknownMember · Purged (410: it existed once)
      Conflict
        AlreadyExists · KeyConflict · Overlap · StaleEpoch · StaleToken · WrongState
        QuorumAtRisk · LastVoter · MemberExists · MemberRemoved · CredentialUnavailable
        NeedsFinalize · ReadOnly · Decided · UnsupportedCall · SiteRequired
        LinkRefused              and its subclasses: why a site has no link to its hub
        VaultUnavailable         a `CredentialUnavailable` that is retryable
        TooOld · SitesIncomplete                             (not definite)
      Unavailable                wait and retry
        NoLeader · Overloaded · Draining · StorageFull       (definite: nothing happened)
        InMaintenance · LinkDown                             (definite)
        ChangeInProgress · LearnerBehind · LeadershipMoving  (definite)
        OutcomeUnknown · DeadlineExceeded                    (not definite)
      DamagedData                for the operator: a file is corrupt, foreign, too new or locked
        DiskFailed               an I/O error; the data may prove intact at the next start
      StepError                  for the process author; classified by an `ErrorClass`

`definite` is true if the request is known to have had no effect. The root class is not definite,
because it represents unexpected errors. A broken invariant is outside this hierarchy: `invariant()`
stops the process.

`molecule why CODE` prints the class docstrings, so write them for users.
"""

from collections.abc import Mapping
from dataclasses import asdict, dataclass
from typing import ClassVar, Final, NoReturn

from molecule.model.effect import Blame, ErrorClass


class MoleculeError(Exception):
    """An unexpected internal error occurred. The request may or may not have taken effect.

    This is also the base class of all errors. Each has a stable `code`, a message for users and
    machine-readable `facts`.
    """

    code: ClassVar[str] = "internal"
    http: ClassVar[int] = 500
    retryable: ClassVar[bool] = False
    definite: ClassVar[bool] = False

    def __init__(self, message: str, **facts: object) -> None:
        super().__init__(message)
        self.message = message
        self.facts: Mapping[str, object] = facts


class InvalidInput(MoleculeError):
    """The request is invalid. Sending it again unchanged will fail in the same way."""

    code = "invalid_input"
    http = 400
    definite = True


@dataclass(frozen=True, slots=True)
class Finding:
    """A validation error in a user's file: its location, the problem and a hint to fix it.

    Lines and columns start at 1.
    """

    file: str
    line: int
    column: int
    where: str
    what: str
    hint: str = ""
    code: str = ""
    """The code by which `accept_warnings` states that the result is meant."""

    def __str__(self) -> str:
        place = f"{self.file}:{self.line}:{self.column}"
        text = f"{place} {self.where}: {self.what}" if self.where else f"{place} {self.what}"
        text = f"{text} ({self.hint})" if self.hint else text
        return f"{text} [{self.code}]" if self.code else text

    def to_json(self) -> dict[str, object]:
        """Return the fields. `code` is left out if it is empty."""
        return {name: value for name, value in asdict(self).items() if value or name != "code"}


class InvalidProcess(InvalidInput):
    """The process files are invalid. `findings` lists every validation error, by location."""

    code = "invalid_process"
    http = 422

    def __init__(self, findings: tuple[Finding, ...]) -> None:
        super().__init__(
            "\n".join(str(finding) for finding in findings),
            findings=[finding.to_json() for finding in findings],
        )
        self.findings = findings


class CredentialNotApproved(InvalidProcess):
    """A deployment would send a credential to a destination outside its binding.

    If the destination is right, an administrator runs `molecule credential approve`.
    """

    code = "credential_not_approved"


class InvalidConfig(InvalidInput):
    """The configuration of a node or a component is invalid."""

    code = "invalid_config"


class UnknownComponent(InvalidInput):
    """The step, connector or trigger type is not registered."""

    code = "unknown_component"


class LimitExceeded(InvalidInput):
    """The request exceeds a configured limit. The message names the limit."""

    code = "limit_exceeded"
    http = 413

    def __init__(self, *, limit: str, allowed: int, asked: int, hint: str = "") -> None:
        message = f"{asked} exceeds the limit {limit} ({allowed})"
        super().__init__(f"{message}: {hint}" if hint else message, limit=limit, allowed=allowed)


class Denied(MoleculeError):
    """The caller is not allowed to perform this action."""

    code = "denied"
    http = 403
    definite = True


class Unauthenticated(Denied):
    """The API token is missing or invalid."""

    code = "unauthenticated"
    http = 401


class SecondFactorRequired(Unauthenticated):
    """The sign-in also needs a code from the user's authenticator app, or a recovery code."""

    code = "second_factor_required"


class EnrollmentRequired(Unauthenticated):
    """The user must set up an authenticator app. The console and `molecule login` do that."""

    code = "enrollment_required"


class Forbidden(Denied):
    """The caller is authenticated but lacks the permission named in the message."""

    code = "forbidden"


class NotFound(MoleculeError):
    """The requested resource does not exist, or no longer exists."""

    code = "not_found"
    http = 404
    definite = True


class UnknownMember(NotFound):
    """The cluster has no voter or learner with this name."""

    code = "unknown_member"


class Purged(NotFound):
    """The requested data was purged because its retention period ended."""

    code = "purged"
    http = 410


class Conflict(MoleculeError):
    """The request conflicts with the current state of the cluster."""

    code = "conflict"
    http = 409
    definite = True


class AlreadyExists(Conflict):
    """A resource with this name already exists."""

    code = "already_exists"


class ApprovalRequired(Conflict):
    """The deployment is stored as a promotion request, which another user must approve."""

    code = "approval_required"


class ChecksFailed(Conflict):
    """A version fails the tests, the lint or the owner check that the environment requires."""

    code = "checks_failed"


class ReplayNotAccepted(Conflict):
    """The environment requires replay, and past inputs differ, fail or could not be replayed.

    If that is intended, repeat the request with the `accept_replay` value of this error.
    """

    code = "replay_not_accepted"


class TestsRequired(Conflict):
    """The environment requires passing process tests, and the request contains no test cases."""

    code = "tests_required"


class KeyConflict(Conflict):
    """The idempotency key was already used with a different request body."""

    code = "key_conflict"


class Overlap(Conflict):
    """The submission was skipped because an earlier execution has not finished.

    The process sets `overlap: skip`. The message names the earlier execution.
    """

    code = "overlap"


class TooOld(Conflict):
    """The idempotency key is older than the deduplication window, so it is not accepted.

    An earlier request with this key may have been accepted and run, but the cluster no longer has a
    record of the key.
    """

    code = "too_old"
    definite = False


class StaleEpoch(Conflict):
    """The command came from a node that is no longer the leader."""

    code = "stale_epoch"


class StaleToken(Conflict):
    """The fencing token is stale because the work was reassigned. The old owner must stop."""

    code = "stale_token"


class WrongState(Conflict):
    """The action is not allowed in the execution's current state, which the message names."""

    code = "wrong_state"


class Decided(Conflict):
    """A different decision was already made.

    The message gives the decision, its author and time.
    """

    code = "decided"


class ReadOnly(Conflict):
    """The node is running read-only and serves only the data on its own disk.

    Use another node, or restart this node normally.
    """

    code = "read_only"


class CredentialUnavailable(Conflict):
    """A credential is not set, or this node cannot decrypt it. The message explains the fix."""

    code = "credential_unavailable"


class VaultUnavailable(CredentialUnavailable):
    """Vault is unreachable or sealed. The same request may succeed later."""

    code = "vault_unavailable"
    http = 503
    retryable = True


class NeedsFinalize(Conflict):
    """The request uses a new feature that is unavailable until the upgrade is finalized."""

    code = "needs_finalize"


class UnsupportedCall(Conflict):
    """The hub or the site runs the last release, which lacks this feature. Upgrade it."""

    code = "unsupported_call"


class SiteRequired(Conflict):
    """The request can go to only one site, and several qualify. Choose one with `--site NAME`."""

    code = "site_required"


class SitesIncomplete(Conflict):
    """Only some of the sites that run the environment have confirmed the action.

    The message names them, and the offline sites that will get a pause or a resume when they
    return. For each of the others, repeat the action with `--site NAME`.
    """

    code = "sites_incomplete"
    definite = False


class QuorumAtRisk(Conflict):
    """After this change, the reachable voters would not form a majority."""

    code = "quorum_at_risk"


class LastVoter(Conflict):
    """The cluster's only voter cannot be removed."""

    code = "last_voter"


class MemberExists(Conflict):
    """A member already has this address, or has this name with a different data directory."""

    code = "member_exists"


class MemberRemoved(Conflict):
    """The node was removed from the cluster. It can rejoin only with an empty data directory."""

    code = "member_removed"


class LinkRefused(Conflict):
    """A site could not connect to its hub. The site keeps running, and keeps all its data."""

    code = "link_refused"


class HubUnreachable(LinkRefused):
    """The site reached no hub at any address. Check the addresses, firewalls and the proxy."""

    code = "hub_unreachable"


class TokenRefused(LinkRefused):
    """The enrolment token is wrong, expired or already used.

    Issue a new one at the hub with `molecule site add NAME --renew`.
    """

    code = "token_refused"


class ForeignCertificate(LinkRefused):
    """The server's certificate was not issued by the hub that issued the site's token.

    Either the address belongs to another server, or a proxy intercepts TLS.
    """

    code = "foreign_certificate"


class IncompatibleRelease(LinkRefused):
    """The hub and the site are more than one release apart. Upgrade the older one."""

    code = "incompatible_release"


class SiteRevoked(LinkRefused):
    """The hub has removed the site, or has enrolled another cluster under its name."""

    code = "site_revoked"


class SiteCertificateExpired(LinkRefused):
    """The site's certificate expired while it was offline.

    Run `molecule site add NAME --renew` at the hub, then `molecule site connect` at the site.
    """

    code = "site_certificate_expired"


class SiteRestored(LinkRefused):
    """The site was restored from a backup, or is an outdated copy of another cluster.

    Make sure that no other copy runs. Then run `molecule site add NAME --renew` at the hub, and
    `molecule site connect` at the site.
    """

    code = "site_restored"


class SiteCloned(LinkRefused):
    """A second copy of a connected site tried to connect. The connected one keeps its link.

    Stop the copy, or run `molecule site disconnect` on it and enrol it under another name.
    """

    code = "site_cloned"


class Unavailable(MoleculeError):
    """The service is temporarily unavailable. The same request may succeed later."""

    code = "unavailable"
    http = 503
    retryable = True
    definite = True


class NoLeader(Unavailable):
    """The cluster currently has no leader. The request had no effect."""

    code = "no_leader"


class Overloaded(Unavailable):
    """A capacity limit was reached. The request was not accepted."""

    code = "overloaded"
    http = 429


class LinkDown(Unavailable):
    """The site, or the hub, is not connected. The request had no effect.

    `molecule site list` shows the state of the link on either side.
    """

    code = "link_down"


class Draining(Unavailable):
    """The node is draining or out of service. Send the request to another node."""

    code = "draining"


class WitnessNode(Unavailable):
    """The node is a witness and runs no workers. Send the request to another node."""

    code = "witness_node"


class StorageFull(Unavailable):
    """A voter's disk is nearly full. The request was not accepted."""

    code = "storage_full"
    http = 507


class InMaintenance(Unavailable):
    """An operator closed the cluster or a listener to new work. The message gives the reason."""

    code = "maintenance"


class ChangeInProgress(Unavailable):
    """The previous membership change is not committed yet. The request had no effect."""

    code = "membership_change_in_progress"


class LearnerBehind(Unavailable):
    """A learner has not caught up or is not responding in time. The request had no effect."""

    code = "learner_behind"


class LeadershipMoving(Unavailable):
    """The leader must transfer leadership before it can be removed. Retry with the new leader."""

    code = "leadership_moving"


class OutcomeUnknown(Unavailable):
    """The request may or may not have taken effect. Retry with the same idempotency key."""

    code = "outcome_unknown"
    http = 504
    definite = False


class DeadlineExceeded(Unavailable):
    """The request timed out before the result was available. The execution continues."""

    code = "deadline_exceeded"
    http = 504
    definite = False


class IdentityProviderUnavailable(MoleculeError):
    """The OIDC provider or LDAP directory cannot be used. Other kinds of credentials still work."""

    code = "identity_provider_unavailable"
    http = 503
    retryable = True
    definite = True


class DamagedData(MoleculeError):
    """A data directory is corrupt, locked, read-only, too new or not this node's own.

    The node never replaces it with an empty one automatically.
    """

    code = "damaged_data"
    definite = True


class DiskFailed(DamagedData):
    """The disk returned an I/O error. The data may be intact and is checked at the next start."""


class StepError(MoleculeError):
    """A step failed.

    The error class (`error_class`) determines whether the step is retried. The component defines
    the more specific `error_code`.
    """

    code = "step_error"
    definite = True

    def __init__(
        self,
        message: str,
        *,
        error_class: ErrorClass,
        error_code: str = "",
        **facts: object,
    ) -> None:
        super().__init__(message, **facts)
        self.error_class = error_class
        self.error_code = error_code or error_class.value

    @property
    def is_login_rejected(self) -> bool:
        """Whether the target rejected the connection's credential, so that logins must back off.

        The code `credential` implies this, unless the fact `login_rejected` states otherwise.
        """
        return bool(self.facts.get("login_rejected", self.error_code == "credential"))

    @property
    def blame(self) -> Blame | None:
        """The cause that the connector has declared with the fact `blame`, if any."""
        blame = self.facts.get("blame")
        return blame if isinstance(blame, Blame) else None

    def blaming(self, blame: Blame | None) -> StepError:
        """Declare whether the target or the record caused this error, and return the error."""
        if blame is not None:
            self.facts = {**self.facts, "blame": blame}
        return self


ADVICE: Final[Mapping[str, str]] = {
    "internal": (
        "this is a bug: check whether the request took effect, and report it with the node's log"
    ),
    "invalid_input": ("fix the request as the message describes; it will fail again if unchanged"),
    "denied": ("request the permission named in the message, or use a different API token"),
    "not_found": ("check the name; the resource may also have been purged or never accepted"),
    "conflict": (
        "resolve the conflict that the message describes; the request will fail again if unchanged"
    ),
    "needs_finalize": (
        "check `molecule upgrade status`; once all nodes are upgraded, run `molecule "
        "upgrade finalize`"
    ),
    "too_old": (
        "check whether the original request ran; if it did not, send it with a new idempotency key"
    ),
    "unavailable": ("the request had no effect; wait, then retry it with the same idempotency key"),
    "outcome_unknown": (
        "retry with the same idempotency key; the request takes effect at most once"
    ),
    "deadline_exceeded": "query the execution again, or retry with the same idempotency key",
    "damaged_data": (
        "fix the problem that the message describes on that node's disk, or replace the node"
    ),
    "step_error": (
        "find the step and its error in the timeline, then fix the process or the target system"
    ),
}
"""Recommended actions by error code. An error uses the entry of its nearest listed ancestor."""


class BrokenInvariant(BaseException):
    """An internal invariant was violated, and the process must stop.

    This is not an `Exception` subclass, so that generic error handlers cannot swallow it.
    """


def invariant(holds: object, message: str, **facts: object) -> None:
    """Stop the process if `holds` is false. Unlike `assert`, this also runs under `python -O`."""
    if not holds:
        _raise_broken_invariant(message, facts)


def _raise_broken_invariant(message: str, facts: Mapping[str, object]) -> NoReturn:
    details = ", ".join(f"{name}={value!r}" for name, value in facts.items())
    raise BrokenInvariant(f"{message} ({details})" if details else message)
