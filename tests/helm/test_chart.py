"""The chart renders valid, restricted manifests and rejects invalid values."""

import functools
import json
import shutil
import subprocess
from pathlib import Path
from typing import Any, Final

import kubernetes_validate
import pytest
import yaml
from kubernetes_validate import utils as validating

from molecule.cli.commands import prometheus_rules
from molecule.cli.local import serve
from molecule.config import Limits, NodeConfig
from molecule.model.settings.vault_settings import VaultSettings
from tests.helm.chart import (
    CHART,
    HUB,
    PLATFORM,
    SITE,
    Manifest,
    helm,
    one,
    pod_specs,
    program,
    refusal,
    render,
)

pytestmark = pytest.mark.server

GIB: Final = 1024**3
VAULT: Final = "https://vault.example.com:8200"
OLDEST: Final = 27
NEWEST: Final = int(kubernetes_validate.latest_version().split(".")[1])

EVERYTHING: Final[dict[str, Any]] = {
    "voters": {"replicas": 5, "founders": 3, "antiAffinity": "soft", "pod": {"nodeSelector": {}}},
    "workers": {"autoscaling": {"by": "cpu"}},
    "env": [{"name": "SHOP_PASSWORD", "valueFrom": {"secretKeyRef": {"name": "s", "key": "k"}}}],
    "ipv6": True,
    "image": {"pullSecrets": [{"name": "registry"}]},
    "certificates": {"gatewaySecret": "shop-tls", "clientCaConfigMap": "partners"},
    "oidc": {
        "issuer": "https://id.example.com",
        "clientId": "12345",
        "existingSecret": "sso",
        "adminGroup": "platform: admins",
        "caConfigMap": "company-ca",
        "settings": {"username_claim": "email"},
    },
    "vault": {"address": VAULT, "kubernetesRole": "molecule", "caConfigMap": "company-ca"},
    "adminToken": {"sha256": "0" * 64},
    "ingress": {"enabled": True, "host": "molecule.example.com", "tlsSecret": "shop-tls"},
    "networkPolicy": {
        "clients": [{"namespaceSelector": {}}],
        "egress": [{"to": [{"ipBlock": {"cidr": "192.0.2.0/24"}}]}],
    },
    "monitoring": {"serviceMonitor": True, "rules": True, "dashboards": True, "tokenSecret": "t"},
}
CASES: Final[dict[str, dict[str, Any]]] = {
    "as it comes": {},
    "one voter": {"voters": {"replicas": 1, "founders": 1}, "networkPolicy": {"enabled": False}},
    "everything": EVERYTHING,
    "hub and site": {**HUB, **SITE, "networkPolicy": EVERYTHING["networkPolicy"]},
    "platform": PLATFORM,
    "backlog, cert-manager": {
        "workers": {"autoscaling": {"by": "backlog", "prometheus": "http://prometheus:9090"}},
        "authority": {"certManager": True},
    },
    "secrets of others": {
        "authority": {"existingSecret": "a", "onVoters": False},
        "masterKey": {"existingSecret": "b"},
        "adminToken": {"existingSecret": "c"},
        "workers": {"replicas": 2},
    },
}

rendered = functools.cache(lambda case: render(CASES[case]))


def test_helm_has_nothing_to_say_against_the_chart() -> None:
    done = helm("lint", "--strict", str(CHART))
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("case", CASES)
def test_each_kubernetes_takes_what_is_rendered(case: str, monkeypatch: pytest.MonkeyPatch) -> None:
    # The library reads all definitions of a version again for each manifest.
    read_once = functools.lru_cache(8)(validating.schema_contents)
    monkeypatch.setattr(validating, "schema_contents", read_once)
    # All of them for one case: what differs between versions are fields, and that one has most.
    versions = range(OLDEST, NEWEST + 1) if case == "everything" else (OLDEST, NEWEST)
    judged = 0
    for minor in versions:
        for manifest in rendered(case):
            try:
                kubernetes_validate.validate(manifest, f"1.{minor}", strict=True)
            except validating.SchemaNotFoundError:
                # Of operators: Kubernetes has no schema for them.
                assert manifest["apiVersion"].split("/")[0] in (
                    "cert-manager.io",
                    "keda.sh",
                    "monitoring.coreos.com",
                )
            else:
                judged += 1
    assert judged > len(versions) * 5


def unrestricted(spec: Manifest) -> list[str]:
    """What the profile `restricted` of the pod security standards refuses in a pod."""
    found = [name for name in ("hostNetwork", "hostPID", "hostIPC") if spec.get(name)]
    allowed = {"configMap", "emptyDir", "secret", "persistentVolumeClaim", "projected"}
    found += [each["name"] for each in spec["volumes"] if not set(each) - {"name"} <= allowed]
    security = spec["securityContext"]
    if not (security["runAsNonRoot"] and security["runAsUser"] > 0):
        found.append("runs as root")
    if security["seccompProfile"] != {"type": "RuntimeDefault"}:
        found.append("seccomp")
    for container in (*spec.get("initContainers", ()), *spec["containers"]):
        own = container.get("securityContext", {})
        if own.get("allowPrivilegeEscalation") is not False or own.get("privileged"):
            found.append(f"{container['name']}: privileges")
        if own.get("capabilities") != {"drop": ["ALL"]}:
            found.append(f"{container['name']}: capabilities")
        # The profile does not ask for this one; the chart promises it.
        if own.get("readOnlyRootFilesystem") is not True:
            found.append(f"{container['name']}: root file system")
    return found


@pytest.mark.parametrize("case", CASES)
def test_pods_are_restricted_and_nodes_have_no_kubernetes_api_token(case: str) -> None:
    specs = list(pod_specs(rendered(case)))
    assert len(specs) >= 2
    for kind, spec in specs:
        assert unrestricted(spec) == [], kind
        uses_api = spec["containers"][0]["name"] in ("secrets", "updater")
        assert spec["automountServiceAccountToken"] is uses_api


def test_the_rule_finds_a_pod_that_is_not_restricted() -> None:
    spec = dict(next(pod_specs(rendered("as it comes")))[1])
    spec |= {"hostPID": True, "volumes": [{"name": "disk", "hostPath": {"path": "/"}}]}
    spec["containers"] = [{"name": "shell"}]
    assert {"hostPID", "disk", "shell: privileges"} <= set(unrestricted(spec))


@pytest.mark.parametrize("case", CASES)
def test_the_key_of_the_authority_reaches_only_who_signs(case: str) -> None:
    for kind, spec in pod_specs(rendered(case)):
        for container in spec["containers"]:
            mounts = [each["name"] for each in container.get("volumeMounts", ())]
            volumes = {each["name"]: each for each in spec["volumes"]}
            keys = "authority" in mounts and "items" not in volumes["authority"]["secret"]
            assert keys == (kind == "StatefulSet" and case != "secrets of others")


@pytest.mark.parametrize("case", CASES)
def test_every_node_accepts_its_settings(case: str) -> None:
    settings = dict(one(rendered(case), "ConfigMap", "molecule-nodes")["data"])
    del settings["context.json"]
    found: dict[str, NodeConfig] = {}
    for file, text in settings.items():
        environ = {"MOLECULE_ID": "molecule-workers-x"} if file == "worker.yaml" else {}
        found[file] = serve.node_config(yaml.safe_load(text), environ, source=file)
    voters = [each for each in found.values() if each.role == "voter"]
    assert len(voters) == one(rendered(case), "StatefulSet")["spec"]["replicas"]
    assert [voter.join for voter in voters] == [False] * min(3, len(voters)) + [True] * (
        len(voters) - 3
    )


def test_voters_get_the_oidc_settings_and_their_files() -> None:
    files = one(rendered("everything"), "ConfigMap", "molecule-nodes")["data"]
    config = serve.node_config(yaml.safe_load(files["molecule-0.yaml"]), {}, source="voter")
    oidc = config.oidc
    assert (oidc.client_id, oidc.admin_group) == ("12345", "platform: admins")
    assert (oidc.public_url, oidc.username_claim) == ("https://molecule.example.com", "email")
    pod = one(rendered("everything"), "StatefulSet")["spec"]["template"]["spec"]
    volumes = {each["name"]: json.dumps(each) for each in pod["volumes"]}
    mounts = {each["mountPath"]: each["name"] for each in pod["containers"][0]["volumeMounts"]}
    sources = {oidc.client_secret: "sso", oidc.ca: "company-ca", config.client_ca: "partners"}
    for path, source in sources.items():
        assert f'"{source}"' in volumes[mounts[str(Path(path.removeprefix("file:")).parent)]]
    assert "oidc" not in yaml.safe_load(files["worker.yaml"])


def test_incomplete_oidc_values_are_refused() -> None:
    assert "oidc.issuer is missing" in refusal({"oidc": {"adminGroup": "platform"}})
    assert "oidc.clientId is missing" in refusal({"oidc": {"issuer": "https://id.example.com"}})


@pytest.mark.parametrize(
    ("login", "setting"),
    [
        ({"kubernetesRole": "molecule"}, "jwt_file"),
        ({"roleId": "1234", "existingSecret": "login"}, "secret_id_file"),
        ({"existingSecret": "login"}, "token_file"),
    ],
)
def test_all_nodes_get_the_vault_settings_and_their_files(
    login: dict[str, str], setting: str
) -> None:
    vault = {"address": VAULT, "caConfigMap": "ca", "settings": {"kv_mount": "kv"}, **login}
    manifests = render({"vault": vault, "workers": {"replicas": 1}})
    files = one(manifests, "ConfigMap", "molecule-nodes")["data"]
    for file, owner in (
        ("molecule-0.yaml", one(manifests, "StatefulSet")),
        ("worker.yaml", one(manifests, "Deployment", "molecule-workers")),
    ):
        settings = VaultSettings(**yaml.safe_load(files[file])["vault"])
        assert (settings.address, settings.kv_mount) == (VAULT, "kv")
        pod = owner["spec"]["template"]["spec"]
        mounts = {each["name"]: each["mountPath"] for each in pod["containers"][0]["volumeMounts"]}
        (volume,) = (each for each in pod["volumes"] if each["name"] == "vault-login")
        sources = [body for source in volume["projected"]["sources"] for body in source.values()]
        paths = {item["path"] for source in sources for item in source.get("items", [source])}
        mounted = {f"{mounts['vault-login']}/{path}" for path in paths}
        assert mounted == {settings.ca, getattr(settings, setting)}


def test_incomplete_vault_values_are_refused() -> None:
    assert "vault.address is missing" in refusal({"vault": {"kubernetesRole": "molecule"}})
    for login in ({}, {"roleId": "1"}, {"kubernetesRole": "molecule", "existingSecret": "login"}):
        assert "exactly one login method" in refusal({"vault": {"address": VAULT, **login}})


def test_the_service_monitor_sends_a_token_if_metrics_need_one() -> None:
    (endpoint,) = one(rendered("everything"), "ServiceMonitor")["spec"]["endpoints"]
    assert endpoint["authorization"] == {"credentials": {"name": "t", "key": "token"}}
    values = {"settings": {"metrics_require_token": True}, "monitoring": {"serviceMonitor": True}}
    assert "monitoring.tokenSecret is missing" in refusal(values)


def test_pod_labels_reach_the_pods_but_not_the_selectors() -> None:
    labels = {"azure.workload.identity/use": "true"}
    values = {"voters": {"podLabels": labels}, "workers": {"podLabels": labels, "replicas": 1}}
    manifests = render(values)
    for owner in (one(manifests, "StatefulSet"), one(manifests, "Deployment", "molecule-workers")):
        selector = owner["spec"]["selector"]["matchLabels"]
        assert owner["spec"]["template"]["metadata"]["labels"] == selector | labels
        assert selector.keys().isdisjoint(labels)


@pytest.mark.parametrize(("case", "host"), [("as it comes", "0.0.0.0"), ("everything", "[::]")])
def test_voters_listen_on_ipv6_if_it_is_enabled(case: str, host: str) -> None:
    files = one(rendered(case), "ConfigMap", "molecule-nodes")["data"]
    settings = yaml.safe_load(files["molecule-0.yaml"])
    assert (settings["rpc_listen"], settings["http_listen"]) == (f"{host}:7400", f"{host}:7443")


def affinity(**voters: Any) -> dict[str, Any]:
    pod = one(render({"voters": voters}), "StatefulSet")["spec"]["template"]["spec"]
    return dict(pod["affinity"])


def test_a_custom_affinity_keeps_the_anti_affinity_of_voters() -> None:
    apart = affinity()
    (term,) = apart["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert term["topologyKey"] == "kubernetes.io/hostname"
    assert term["labelSelector"]["matchLabels"]["app.kubernetes.io/component"] == "voter"
    pool = {"key": "pool", "operator": "In", "values": ["steady"]}
    terms = {"nodeSelectorTerms": [{"matchExpressions": [pool]}]}
    where = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}
    assert affinity(pod={"affinity": where}) == {**apart, **where}


def limits(values: dict[str, Any], file: str) -> Limits:
    settings = one(render(values), "ConfigMap", "molecule-nodes")["data"][file]
    return Limits.model_validate(yaml.safe_load(settings)["limits"])


@pytest.mark.parametrize(
    ("memory", "shared", "own"),
    [
        *(("4Gi", 2 * GIB, GIB), (4 * GIB, 2 * GIB, GIB), ("16Gi", 4 * GIB, 2 * GIB)),
        *(("1.5G", 750_000_000, 375_000_000), ("3e9", 4 * GIB, 2 * GIB)),
        ("400Mi", GIB // 4, GIB // 4),  # with less, none would get to work
    ],
)
def test_a_worker_is_ended_before_its_whole_pod_is(
    memory: str | int, shared: int, own: int
) -> None:
    """Kubernetes ends all processes of a container together: what eats memory would end one node
    after the other."""
    few = {"resources": {"limits": {"memory": memory}}}
    for of, file in (("voters", "molecule-0.yaml"), ("workers", "worker.yaml")):
        found = limits({of: few}, file)
        assert (found.worker_memory_bytes_max, found.own_worker_memory_bytes_max) == (shared, own)


@pytest.mark.parametrize("of", [{"resources": None}, {"resources": {"limits": None}}])
def test_a_pod_without_limits_bounds_no_worker(of: dict[str, Any]) -> None:
    assert limits({"voters": of}, "molecule-0.yaml") == Limits(stop_drain_ms_max=50_000)


def test_limits_that_a_person_sets_count() -> None:
    found = limits({"settings": {"limits": {"worker_memory_bytes_max": 7}}}, "molecule-0.yaml")
    assert (found.worker_memory_bytes_max, found.own_worker_memory_bytes_max) == (7, GIB)


def test_more_voters_do_not_restart_those_that_run() -> None:
    def template(replicas: int, founders: int) -> object:
        values = {"voters": {"replicas": replicas, "founders": founders}}
        return one(render(values), "StatefulSet")["spec"]["template"]

    assert template(3, 3) == template(5, 0)


@pytest.mark.parametrize(
    ("values", "told"),
    [
        ({"voters": {"replicas": 2}}, "'/voters/replicas': value must be one of 1, 3, 5"),
        ({"voters": {"founders": 5}}, "Set voters.founders to 3 for a new cluster"),
        ({"voter": {}}, "additional properties 'voter' not allowed"),
        ({"settings": {"peers": []}}, "settings.peers is managed by the chart"),
        ({"env": [{"name": "MOLECULE_ID", "value": "x"}]}, "MOLECULE_ID would override"),
        ({"adminToken": {"sha256": "mol_secret"}}, "/adminToken/sha256"),
        ({"voters": {"pod": {"hostNetwork": True}}}, "voters.pod.hostNetwork is managed"),
        ({"voters": {"podLabels": {"app.kubernetes.io/name": "x"}}}, "selects pods by it"),
        ({"ingress": {"enabled": True}}, "ingress.host is missing"),
        ({"workers": {"autoscaling": {"by": "backlog"}}}, "autoscaling.prometheus is missing"),
        (
            {"authority": {"certManager": True, "existingSecret": "a"}},
            "are mutually exclusive",
        ),
    ],
)
def test_nonsense_is_refused_with_its_place(values: dict[str, Any], told: str) -> None:
    assert told in refusal(values)


def test_the_test_of_the_chart_may_ask_where_few_clients_may() -> None:
    policy = one(rendered("everything"), "NetworkPolicy")["spec"]
    (https,) = [rule for rule in policy["ingress"] if rule["ports"] == [{"port": "https"}]]
    pod = one(rendered("everything"), "Pod")["metadata"]["labels"]
    allowed = [
        each["podSelector"]["matchLabels"] for each in https["from"] if "podSelector" in each
    ]
    assert any(labels.items() <= pod.items() for labels in allowed)


def test_every_rule_reaches_prometheus_as_it_stands_in_its_file(tmp_path: Path) -> None:
    groups = one(rendered("everything"), "PrometheusRule")["spec"]["groups"]
    files = sorted((CHART / "files").glob("*.yaml"))
    written = [group for file in files for group in yaml.safe_load(file.read_text())["groups"]]
    assert groups == written
    rules = tmp_path / "rules.yaml"
    rules.write_text(yaml.safe_dump({"groups": groups}))
    checked = subprocess.run(
        [program("promtool"), "check", "rules", str(rules)],
        capture_output=True,
        text=True,
        check=False,
    )
    assert checked.returncode == 0, checked.stdout + checked.stderr


def test_every_dashboard_becomes_a_config_map_of_its_own(tmp_path: Path) -> None:
    chart = tmp_path / "molecule"
    shutil.copytree(CHART, chart)
    # What Helm would take for a template must arrive as it is.
    dashboard = {"title": "Lost", "legendFormat": "{{ node }}", "text": 'a "quoted" word'}
    (chart / "dashboards").mkdir(exist_ok=True)
    (chart / "dashboards" / "Lost_nodes.json").write_text(json.dumps(dashboard))
    manifests = render({"monitoring": {"dashboards": True}}, chart=chart)
    found = one(manifests, "ConfigMap", "molecule-dashboard-lost-nodes")
    assert json.loads(found["data"]["Lost_nodes.json"]) == dashboard


def test_the_chart_brings_every_alert() -> None:
    (group,) = one(rendered("everything"), "PrometheusRule")["spec"]["groups"]
    assert group["rules"] == prometheus_rules.rules()["groups"][0]["rules"]
