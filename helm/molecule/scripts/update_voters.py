"""Replace outdated voter pods without taking down a second voter.

A StatefulSet's own rolling update ignores disruption budgets and checks only the pods above the one
that it deletes, so it would restart the last voter while the first is down. The chart therefore
uses the `OnDelete` strategy, and runs this script to decide when each pod is deleted.

It also records in a ConfigMap that the cluster exists. That record outlives the volumes, so pods
that have lost theirs never found a second cluster.

The script ships with the chart and needs only the standard library, so it runs in any Molecule
image, including one that is older than the chart.
"""

# ruff: noqa: INP001 - a standalone script

import argparse
import json
import logging
import os
import signal
import ssl
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

_POLL_S: Final = 1.0
_TIMEOUT_S: Final = 10.0
_NO_QUORUM_S: Final = 60.0
"""How long no voter must be ready before that counts as an outage rather than an election."""
_NEVER_FORMED_S: Final = 20.0
"""The same for a cluster that no updater has seen ready, which has no work to protect."""

_log = logging.getLogger("updater")


@dataclass(frozen=True)
class Voter:
    """The state of one voter pod. `uid` is empty if the pod is missing or terminating."""

    name: str
    uid: str = ""
    is_outdated: bool = False
    is_started: bool = False
    is_ready: bool = False
    is_unschedulable: bool = False
    created_at: str = ""


@dataclass(frozen=True)
class Plan:
    """The pods to replace once the plan has stayed the same for `wait_s` seconds."""

    reason: str
    voters: tuple[Voter, ...] = ()
    wait_s: float = 0.0
    respects_budget: bool = True


COMPLETE: Final = Plan("all voters are up to date and ready")


def plan_update(voters: Sequence[Voter], min_ready_s: float, *, has_formed: bool = True) -> Plan:
    """Decide which pods to replace next.

    Invariant: while the cluster has a quorum, a started voter is replaced only if all others are
    ready.
    """
    outdated = [each for each in voters if each.is_outdated]
    unready = [each for each in voters if not each.is_ready]
    if not outdated and not unready:
        return COMPLETE
    if not unready:
        return Plan("all other voters are ready", (outdated[-1],), min_ready_s)
    if len(unready) == 1 and unready[0].is_outdated:
        # A disruption budget allows no eviction while none of its pods is ready.
        has_others = len(voters) > 1
        reason = "all other voters are ready" if has_others else "the only voter is not ready"
        return Plan(reason, (unready[0],), min_ready_s, respects_budget=has_others)
    if not has_formed and (plan := _plan_formation(voters, min_ready_s)):
        return plan

    # Voters that are already down are replaced together, because none may become ready alone. If
    # the new revision has failed to start, they have a better chance on the old one.
    updated = [each for each in voters if each.uid and not each.is_outdated]
    if not updated or any(each.is_started for each in updated):
        if stopped := tuple(each for each in outdated if not each.is_started):
            return Plan("not running", stopped, min_ready_s, respects_budget=False)
        if outdated and len(unready) == len(voters):
            return Plan("no voter is ready", tuple(outdated), _NO_QUORUM_S, respects_budget=False)
    reason = f"waiting for {', '.join(each.name for each in unready)} to become ready"
    if unschedulable := [each.name for each in unready if each.is_unschedulable]:
        reason += (
            f"; no machine can run {', '.join(unschedulable)}, and `kubectl describe pod` says "
            "why. By default, each voter needs its own machine. With fewer machines, set "
            "voters.antiAffinity=soft"
        )
    return Plan(reason)


def _plan_formation(voters: Sequence[Voter], min_ready_s: float) -> Plan | None:
    """Decide which pods to replace in a cluster that has never had a ready voter."""
    # An outdated founder can block the others, for example through its anti-affinity rule.
    if outdated := tuple(each for each in voters if each.is_outdated):
        return Plan(
            "the cluster has never formed", outdated, _NEVER_FORMED_S, respects_budget=False
        )
    # Once such a founder is gone, the scheduler can take five minutes to reconsider the others.
    newest = max((each.created_at for each in voters if not each.is_unschedulable), default="")
    if rejected := tuple(v for v in voters if v.is_unschedulable and v.created_at < newest):
        return Plan("a machine may have become free", rejected, min_ready_s, respects_budget=False)
    return None


def to_voter(name: str, pod: Any, revision: str) -> Voter:
    """Summarize a pod object, or None for a missing pod."""
    if pod is None or "deletionTimestamp" in pod["metadata"]:
        return Voter(name)
    status = pod["status"]
    conditions = {each["type"]: each["status"] for each in status.get("conditions", ())}
    is_ready = conditions.get("Ready") == "True"
    is_started = any(
        each["name"] == "node" and each.get("started")
        for each in status.get("containerStatuses", ())
    )
    is_outdated = pod["metadata"]["labels"]["controller-revision-hash"] != revision
    return Voter(
        name,
        pod["metadata"]["uid"],
        is_outdated,
        is_started or is_ready,
        is_ready,
        is_unschedulable=conditions.get("PodScheduled") == "False",
        created_at=pod["metadata"].get("creationTimestamp", ""),
    )


class Kubernetes:
    """A client for one namespace that uses the pod's service account."""

    _earlier_founders: frozenset[str] | None = None
    """The UIDs of the pods that were already running when the release's values changed."""

    def __init__(self, account: Path, namespace: str) -> None:
        host, port = os.environ["KUBERNETES_SERVICE_HOST"], os.environ["KUBERNETES_SERVICE_PORT"]
        self._url = f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"
        self._account = account
        self._namespace = namespace
        context = ssl.create_default_context(cafile=account / "ca.crt")
        # The CAs of some Kubernetes clusters lack the key identifiers that Python 3.13 demands.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        self._opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
        )

    def plan(self, name: str, release: str) -> Plan:
        """Read the StatefulSet and its pods, record a formed cluster, and return the next step."""
        owner = self._request("GET", "apis/apps/v1", f"statefulsets/{name}")
        if (
            owner is None
            or owner["metadata"].get("annotations", {}).get("molecule/release") != release
            or owner["status"].get("observedGeneration") != owner["metadata"]["generation"]
        ):
            return Plan(f"waiting for the StatefulSet {name} of this release")
        revision = owner["status"]["updateRevision"]
        voters = [
            to_voter(pod, self._request("GET", "api/v1", f"pods/{pod}"), revision)
            for pod in (f"{name}-{ordinal}" for ordinal in range(owner["spec"]["replicas"]))
        ]
        has_formed = self._record_formation(name, is_ready=any(each.is_ready for each in voters))
        if self._earlier_founders is None:
            was_changed = owner["metadata"]["generation"] > 1
            running = (each.uid for each in voters if each.is_started and was_changed)
            self._earlier_founders = frozenset(running)
        if not has_formed:
            # The revision ignores the list of founders, so that adding voters restarts no pod.
            voters = [
                replace(each, is_outdated=True) if each.uid in self._earlier_founders else each
                for each in voters
            ]
        return plan_update(voters, owner["spec"].get("minReadySeconds", 0), has_formed=has_formed)

    def _record_formation(self, name: str, *, is_ready: bool) -> bool:
        """Record that the cluster exists if a voter is ready, and return whether it does."""
        path = f"configmaps/{name}-state"
        state = self._request("GET", "api/v1", path)
        if state is None:
            raise OSError(f"the ConfigMap {name}-state is missing; run `helm upgrade` to create it")
        is_recorded = "formed" in state.get("data", {})
        if is_ready and not is_recorded:
            self._request("PATCH", "api/v1", path, {"data": {"formed": "true"}})
            _log.info("recorded that the cluster exists")
        return is_recorded or is_ready

    def remove(self, voter: Voter, *, respects_budget: bool) -> None:
        """Delete a pod. An eviction also waits for other disruptions, such as a node drain."""
        options = {"preconditions": {"uid": voter.uid}}
        if respects_budget:
            eviction = {
                "apiVersion": "policy/v1",
                "kind": "Eviction",
                "metadata": {"name": voter.name},
                "deleteOptions": options,
            }
            self._request("POST", "api/v1", f"pods/{voter.name}/eviction", eviction)
        else:
            self._request("DELETE", "api/v1", f"pods/{voter.name}", options)

    def _request(self, method: str, api: str, path: str, body: object = None) -> Any:
        """Return the response, or None if the object does not exist. Raises `OSError`."""
        token = (self._account / "token").read_text().strip()  # The kubelet rotates it.
        content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        request = urllib.request.Request(  # noqa: S310 - the scheme is always https
            f"{self._url}/{api}/namespaces/{self._namespace}/{path}",
            None if body is None else json.dumps(body).encode(),
            {"authorization": f"Bearer {token}", "content-type": content_type},
            method=method,
        )
        try:
            with self._opener.open(request, timeout=_TIMEOUT_S) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            with error:
                if error.code == 404:
                    return None
                detail = error.read().decode(errors="replace")
            raise OSError(f"{method} {path}: {error.code} {detail}") from None


def run(kubernetes: Kubernetes, name: str, release: str, ready_file: Path) -> None:
    """Keep the voters up to date. `ready_file` exists while no update is in progress."""
    previous, since_s = None, 0.0
    while True:
        try:
            plan = kubernetes.plan(name, release)
            if plan != previous:
                previous, since_s = plan, time.monotonic()
                if not plan.voters:
                    _log.info(plan.reason)
            if plan == COMPLETE:
                ready_file.touch()
            elif plan.voters:
                ready_file.unlink(missing_ok=True)
            if time.monotonic() - since_s >= plan.wait_s:
                for voter in plan.voters:
                    _log.info("replacing %s: %s", voter.name, plan.reason)
                    kubernetes.remove(voter, respects_budget=plan.respects_budget)
        except OSError as error:
            _log.warning("request to Kubernetes failed and will be retried: %s", error)
            previous = None
        time.sleep(_POLL_S)


def main() -> None:
    """Run until the pod is stopped."""
    parser = argparse.ArgumentParser(description="Replace outdated voter pods safely.")
    for option in ("--namespace", "--statefulset", "--release"):
        parser.add_argument(option, required=True)
    parser.add_argument("--ready-file", type=Path, required=True)
    parser.add_argument(
        "--account", type=Path, default=Path("/var/run/secrets/kubernetes.io/serviceaccount")
    )
    options = parser.parse_args()
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # Process 1 has no default handler.
    kubernetes = Kubernetes(options.account, options.namespace)
    run(kubernetes, options.statefulset, options.release, options.ready_file)


if __name__ == "__main__":
    main()
