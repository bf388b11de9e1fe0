"""What a new user needs from the chart: one machine, the Service's names, and a working CLI."""

import json
import subprocess
from pathlib import Path

import pytest
import yaml

from tests.helm.chart import CHART, NAMESPACE, helm, one, refusal, render
from tests.helm.pods import Pods

pytestmark = pytest.mark.server


def pod_spec(manifests, kind, name=""):
    return one(manifests, kind, name)["spec"]["template"]["spec"]


def mounted_token_files(spec):
    (volume,) = [each for each in spec["volumes"] if each["name"] == "admin-token"]
    sources = volume["projected"]["sources"]
    return [item["path"] for source in sources for item in source["secret"]["items"]]


def test_the_local_values_fit_one_machine():
    spec = pod_spec(
        render(yaml.safe_load((CHART / "values-local.yaml").read_text())), "StatefulSet"
    )

    rules = spec["affinity"]["podAntiAffinity"]
    assert list(rules) == ["preferredDuringSchedulingIgnoredDuringExecution"]
    assert spec["containers"][0]["resources"]["limits"] == {"memory": "4Gi"}


@pytest.mark.slow
def test_the_certificate_has_every_name_of_the_service(tmp_path: Path):
    pods = Pods.of(tmp_path, render({"certificates": {"extraNames": ["lb.example.com"]}}))
    pods.pod("molecule-0", "StatefulSet").prepare()

    certificate = tmp_path / "molecule-0" / "run" / "molecule" / "gateway.pem"
    command = ["openssl", "x509", "-noout", "-ext", "subjectAltName", "-in", certificate]
    names = subprocess.check_output(command, text=True).replace(",", " ").split()
    service = f"molecule.{NAMESPACE}"
    expected = ("molecule", service, f"{service}.svc", f"{service}.svc.cluster.local")
    assert {f"DNS:{name}" for name in (*expected, "lb.example.com")} <= set(names)


def test_the_notes_name_the_context_and_the_need_for_machines():
    notes = helm("install", "shop", str(CHART), "--namespace=sales", "--dry-run=client").stdout

    assert "export MOLECULE_CONTEXT=kubernetes:sales/shop\n" in notes
    assert "With fewer than 3 machines, set voters.antiAffinity=soft" in notes


def test_only_voters_get_the_admin_token():
    manifests = render({"workers": {"replicas": 1}})

    assert mounted_token_files(pod_spec(manifests, "StatefulSet")) == ["token.sha256", "token"]
    assert mounted_token_files(pod_spec(manifests, "Deployment", "molecule-workers")) == [
        "token.sha256"
    ]


@pytest.mark.parametrize("admin_token", [{"onVoters": False}, {"sha256": "0" * 64}])
def test_the_admin_token_can_stay_out_of_the_pods(admin_token):
    manifests = render({"adminToken": admin_token})

    assert mounted_token_files(pod_spec(manifests, "StatefulSet")) == ["token.sha256"]
    context = json.loads(one(manifests, "ConfigMap", "molecule-nodes")["data"]["context.json"])
    assert context.keys() == {"urls", "ca"}


def test_a_new_image_gets_a_new_secrets_job():
    """`kubectl apply` leaves the finished Job, whose pod template cannot be changed."""
    names = [one(render({"image": {"tag": tag}}), "Job")["metadata"]["name"] for tag in "aab"]

    assert names[0] == names[1] != names[2]


def test_the_folder_of_singer_programs_is_the_only_variable_of_molecule_that_may_be_set():
    variable = {"name": "MOLECULE_PROGRAMS", "value": "/programs"}

    assert variable in pod_spec(render({"env": [variable]}), "StatefulSet")["containers"][0]["env"]
    assert "MOLECULE_DATA would override" in refusal({"env": [{"name": "MOLECULE_DATA"}]})
