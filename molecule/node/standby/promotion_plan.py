"""Decide whether the standby may be promoted, and build the log entry that promotes it."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from molecule.model.errors import Conflict
from molecule.model.operations.administration.standby import PROMOTE_STANDBY
from molecule.raft.model.configuration import Configuration, decode_with_index
from molecule.raft.protocol import takeover
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1.standby_recovery_pb2 import ReplicaReport


@dataclass(frozen=True, slots=True)
class Plan:
    """The replicas to ask for a promise, and the values that they promise."""

    replicas: tuple[str, ...]
    quorum: int
    generation: int
    term: int
    last_contact_ms: int


def configuration_in(report: ReplicaReport) -> Configuration:
    """Return the latest configuration that the reporting replica knows."""
    return decode_with_index(report.configuration) or Configuration()


def check(
    configuration: Configuration, reports: Mapping[str, ReplicaReport], *, unprotected: bool = False
) -> Plan | None:
    """Plan a promotion from the reports of the reachable members, or raise the reason against it.

    Return None if an earlier attempt has already written the promotion.
    """
    members = {
        member.node: reports[member.node]
        for member in configuration.members
        if member.node in reports and member.birth in ("", reports[member.node].birth)
    }
    standby = {node: members[node] for node in configuration.standby_ids if node in members}
    for node, report in standby.items():
        theirs = configuration_in(report)
        if theirs.is_voter(node) and not any(map(theirs.member, configuration.voter_ids)):
            return None
    _require_lost_primary(configuration, members)
    needed = takeover.quorum(len(configuration.standby_ids))
    # A replica that was down while it lost its vote cannot promise, so it counts as absent.
    demoted = {
        node: report
        for node, report in standby.items()
        if not _missed_demotion(node, configuration_in(report), configuration)
    }
    if len(demoted) >= needed:
        standby = demoted
    _require_current_membership(configuration, standby)
    if standby and all(each.seeding for each in configuration.members if each.node in standby):
        raise Conflict(
            "the standby has never caught up with the primary, so its copy is incomplete: "
            "bring the primary back, or restore a backup"
        )
    if len(standby) < needed:
        absent = ", ".join(sorted(set(configuration.standby_ids) - set(standby)))
        raise Conflict(
            f"a promotion needs {needed} of the {len(configuration.standby_ids)} standby replicas, "
            f"because the others may have newer data, but {absent} did not respond: start them, "
            "or rebuild from one replica with `molecule cluster recover` if they are lost too"
        )
    damaged = [node for node, report in standby.items() if report.needs_repair]
    if len(standby) - len(damaged) < needed and not unprotected:
        raise Conflict(
            f"the journal of {', '.join(damaged)} may have lost its last entries in a crash, so "
            "it cannot prove which effects were started: promote with --unprotected"
        )
    return Plan(
        replicas=tuple(standby),
        quorum=needed if unprotected else needed + len(damaged),
        generation=max(report.next_generation for report in standby.values()),
        term=takeover.next_term(report.term for report in standby.values()),
        last_contact_ms=max(report.current_at_ms for report in standby.values()),
    )


def healthy_primary_error(leader: str) -> Conflict:
    """Return the refusal to promote while `leader` leads the cluster."""
    return Conflict(
        f"the primary is healthy, and {leader} is its leader: to change the active location "
        "without losing anything, use `molecule standby switchover`"
    )


def _missed_demotion(node: str, theirs: Configuration, current: Configuration) -> bool:
    return theirs.is_voter(node) and theirs.index < current.index


def _require_lost_primary(
    configuration: Configuration, reports: Mapping[str, ReplicaReport]
) -> None:
    promised = [
        node for node, report in reports.items() if report.next_generation == report.raft_generation
    ]
    for report in reports.values():
        if report.leader and promised:
            raise Conflict(
                f"the primary is healthy again, but {', '.join(promised)} stopped following it in "
                "an interrupted promotion: stop the primary and repeat the command, or replace "
                "those nodes with `molecule cluster leave --dead` and `molecule cluster join`"
            )
        if report.leader:
            raise healthy_primary_error(report.leader)
    running = [voter for voter in configuration.voter_ids if voter in reports]
    if 2 * len(running) > len(configuration.voters):
        raise Conflict(
            f"a majority of the primary's voters is running ({', '.join(running)}) and can elect "
            "a leader without losing anything: wait for that, or stop them and promote again"
        )


def _require_current_membership(
    configuration: Configuration, standby: Mapping[str, ReplicaReport]
) -> None:
    for node, report in standby.items():
        theirs = configuration_in(report)
        if theirs.is_voter(node):
            raise Conflict(
                f"a switchover was interrupted while {node} had a vote: bring a majority of the "
                "voters back, or rebuild the cluster with `molecule cluster recover`"
            )
        known = {*configuration.addresses, *(gone.node for gone in configuration.removed)}
        newer = [node] if theirs.index > configuration.index else sorted(set(report.linked) - known)
        if newer:
            raise Conflict(
                f"this node has missed a change of the members: send the command to {newer[0]}"
            )


def entry(
    request: c.PromoteStandby, configuration: Configuration, successors: Collection[str]
) -> bytes:
    """Return the log entry that promotes `successors`. It does not advance cluster time.

    The entry includes its own audit record, because no leader could commit one beforehand.
    """
    promotion = c.Command(version=1, promote_standby=request)
    promotion.promote_standby.former.extend(
        c.FormerReplica(node=member.node, address=member.address, birth=member.birth)
        for member in configuration.members
        if member.node not in successors
    )
    event = c.AuditEvent(
        actor=f"{request.actor.kind}:{request.actor.name}",
        action=PROMOTE_STANDBY.permission,
        operation=PROMOTE_STANDBY.name,
        target=request.location,
        outcome="started",
        reason=request.reason,
        at_ms=request.at_ms,
        count=1,
        details={"voters": " ".join(sorted(successors))},
    )
    audit = c.Command(version=1, append_audit=c.AppendAudit(events=[event]))
    return c.Entry(commands=[audit, promotion]).SerializeToString()
