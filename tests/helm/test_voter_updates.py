"""Helm upgrades and rollbacks at a real control plane. The test acts as the kubelet."""

import os
import runpy
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.helm import kubernetes
from tests.helm.chart import CHART, NAMESPACE
from tests.helm.kubernetes import Kubernetes, until
from tests.helm.test_api_server import finished, helm
from tests.upgrade import releases

CORE = f"/api/v1/namespaces/{NAMESPACE}"
SCRIPT = runpy.run_path(str(CHART / "scripts" / "update_voters.py"))


@pytest.mark.parametrize(
    ("states", "replaced"),
    [
        ("old:ready old:ready old:ready", [2]),
        ("old:ready old:ready new:ready", [1]),
        ("old:ready old:ready new:started", []),
        ("old:ready old:ready missing", []),
        ("missing old:ready old:ready", []),
        ("old:started old:ready old:ready", [0]),
        ("new:down old:ready old:ready", []),
        ("new:down old:ready old:ready old:ready old:ready", []),
        ("old:started old:started old:ready", []),
        # The new revision is broken, so the crashed voter restarts on the old one.
        ("old:down old:ready new:down", []),
        # A rollback while another voter is down for its own reasons.
        ("new:down new:started old:down", [2]),
        # An installation with a wrong image, and a cluster without a quorum.
        ("old:down old:down old:down", [0, 1, 2]),
        ("old:started old:started old:started", [0, 1, 2]),
        ("old:ready", [0]),
        ("new:ready new:ready new:ready", []),
    ],
)
def test_the_update_plan_picks_the_next_voters_to_replace(states: str, replaced: list[int]) -> None:
    voters = [
        SCRIPT["Voter"](
            str(ordinal),
            uid="" if state == "missing" else "uid",
            is_outdated=state.startswith("old"),
            is_started=state.endswith(("started", "ready")),
            is_ready=state.endswith("ready"),
        )
        for ordinal, state in enumerate(states.split())
    ]
    assert [int(each.name) for each in SCRIPT["plan_update"](voters, 5).voters] == replaced


class NeverFormed(SCRIPT["Kubernetes"]):
    """One machine, on which the first voter runs and the others cannot be scheduled."""

    def __init__(self, *, generation, revisions, state=None):
        self.generation, self.revisions, self.state = generation, revisions, state or {}
        self.restarts = 0

    def _request(self, method, api, path, body=None):
        kind, name = path.split("/")
        if kind == "configmaps":
            return {"data": self.state}
        if kind == "statefulsets":
            return {
                "metadata": {
                    "generation": self.generation,
                    "annotations": {"molecule/release": "r"},
                },
                "spec": {"replicas": len(self.revisions)},
                "status": {"observedGeneration": self.generation, "updateRevision": "new"},
            }
        is_first = name == "m-0"
        labels = {"controller-revision-hash": self.revisions[int(name[-1])]}
        status = {
            "conditions": [{"type": "PodScheduled", "status": str(is_first)}],
            "containerStatuses": [{"name": "node", "started": is_first}],
        }
        return {"metadata": {"uid": f"{name}.{self.restarts}", "labels": labels}, "status": status}

    def replaced(self):
        return [each.name for each in self.plan("m", "r").voters]


def test_a_first_install_on_one_machine_names_the_fix_and_restarts_nothing():
    plan = NeverFormed(generation=1, revisions=["new"] * 3).plan("m", "r")

    assert plan.voters == ()
    assert "no machine can run m-1, m-2" in plan.reason
    assert "voters.antiAffinity=soft" in plan.reason


def test_a_running_founder_that_repels_the_new_pods_is_replaced():
    assert NeverFormed(generation=2, revisions=["old", "new", "new"]).replaced() == ["m-0"]


@pytest.mark.parametrize(("pending_since", "replaced"), [("10", ["1"]), ("20", []), ("30", [])])
def test_a_pod_that_a_replaced_founder_had_repelled_is_scheduled_again(pending_since, replaced):
    voters = [
        SCRIPT["Voter"]("0", "uid", created_at="20"),
        SCRIPT["Voter"]("1", "uid", is_unschedulable=True, created_at=pending_since),
    ]

    plan = SCRIPT["plan_update"](voters, 5, has_formed=False)

    assert [each.name for each in plan.voters] == replaced


def test_a_founder_that_waits_for_removed_founders_is_replaced_once():
    cluster = NeverFormed(generation=2, revisions=["new"])
    assert cluster.replaced() == ["m-0"]
    assert not cluster.plan("m", "r").respects_budget  # which allows no eviction

    cluster.restarts += 1

    assert cluster.replaced() == []


@pytest.mark.parametrize("revisions", [["old", "new", "new"], ["new"]])
def test_the_last_running_voter_of_an_existing_cluster_is_kept(revisions):
    cluster = NeverFormed(generation=2, revisions=revisions, state={"formed": "true"})

    assert cluster.replaced() == []


class Release:
    """The pods of the installed chart."""

    def __init__(self, server: Kubernetes) -> None:
        self.server = server
        self.log = server.folder / "updater.log"
        self.ready_file = server.folder / "complete"

    def helm(self, *words: str) -> None:
        finished(helm(self.server, *words, "--no-hooks"))

    def tags(self) -> list[str]:
        pods = self.server.items(f"{CORE}/pods", **{"app.kubernetes.io_component": "voter"})
        return [pod["spec"]["containers"][0]["image"].rpartition(":")[2] for pod in pods]

    def await_tags(self, *tags: str) -> None:
        until(lambda: self.tags() == list(tags) or None, f"the images {tags}")

    def await_log(self, text: str) -> None:
        until(lambda: text in self.log.read_text() or None, f"the updater to log {text}")

    def start(self, ordinal: int) -> None:
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
        response = self.server.request(
            "PATCH",
            f"{CORE}/pods/molecule-{ordinal}/status",
            {"status": status},
            **{"content-type": "application/merge-patch+json"},
        )
        assert response.is_success, response.text

    @contextmanager
    def updater(self) -> Iterator[None]:
        """Run the installed script with the command and service account of its Deployment."""
        folder = self.server.folder
        pod = self._get(f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments/molecule-updater")
        spec = pod["spec"]["template"]["spec"]
        script = self._get(f"{CORE}/configmaps/molecule-updater")["data"]["update_voters.py"]
        (folder / "script.py").write_text(script)
        account = f"{CORE}/serviceaccounts/{spec['serviceAccountName']}/token"
        token = self.server.request("POST", account, {"spec": {}}).json()["status"]["token"]
        (folder / "token").write_text(token)
        self.ready_file.unlink(missing_ok=True)
        command = [sys.executable, "-I", "-S", str(folder / "script.py")]
        command += spec["containers"][0]["command"][2:]
        command += [f"--account={folder}", f"--ready-file={self.ready_file}"]
        environ = {
            "KUBERNETES_SERVICE_HOST": "127.0.0.1",
            "KUBERNETES_SERVICE_PORT": str(self.server.port),
        }
        with self.log.open("w") as log, subprocess.Popen(command, env=environ, stderr=log) as run:
            try:
                yield
            finally:
                run.terminate()

    def _get(self, path: str) -> Any:
        return self.server.request("GET", path).json()


@pytest.mark.server
@pytest.mark.cluster
def test_an_upgrade_from_the_previous_chart_never_takes_down_a_second_voter(tmp_path: Path) -> None:
    previous = releases.unpacked(releases.latest(), tmp_path) / "helm" / "molecule"
    chart = shutil.copytree(CHART, tmp_path / "chart")
    voters = chart / "templates" / "voters.yaml"
    voters.write_text(voters.read_text().replace("minReadySeconds: 5", "minReadySeconds: 0"))
    with kubernetes.running(tmp_path, os.environ) as server:
        server.request("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        release = Release(server)
        release.helm("install", "molecule", str(previous), "--set=image.tag=a")
        release.await_tags("a", "a", "a")
        release.start(1)
        release.start(2)

        # molecule-0 is down, so only that pod may be replaced.
        release.helm("upgrade", "molecule", str(chart), "--reuse-values", "--set=image.tag=b")
        with release.updater():
            release.await_tags("b", "a", "a")
            release.await_log("waiting for molecule-0")
            assert release.tags() == ["b", "a", "a"]
            release.start(0)
            release.await_tags("b", "a", "b")
            release.start(2)
            release.await_tags("b", "b", "b")
            assert not release.ready_file.exists()
            release.start(1)
            until(lambda: release.ready_file.exists() or None, "the updater to become ready")

        release.helm("upgrade", "molecule", str(chart), "--set=image.tag=broken")
        with release.updater():
            release.await_tags("b", "b", "broken")
            release.await_log("waiting for molecule-2")
            assert release.tags() == ["b", "b", "broken"]

        release.helm("rollback", "molecule")
        state = server.request("GET", f"{CORE}/configmaps/molecule-state").json()
        assert state["data"] == {"formed": "true"}
        with release.updater():
            release.await_tags("b", "b", "b")
            release.start(2)
            until(lambda: release.ready_file.exists() or None, "the updater to become ready")
            assert "molecule-0" not in release.log.read_text()
            assert "molecule-1" not in release.log.read_text()
