"""The chart probes and scrapes worker nodes."""

import pytest
import yaml

from molecule.cli.local import serve
from tests.helm.chart import CHART, one, refusal, render

pytestmark = pytest.mark.server

SCRAPED = {"workers": {"replicas": 1}, "monitoring": {"serviceMonitor": True, "tokenSecret": "t"}}


def container(manifests):
    pod = one(manifests, "Deployment", "molecule-workers")["spec"]["template"]["spec"]
    return pod["containers"][0]


def test_prometheus_finds_and_may_reach_the_port():
    clients = [{"namespaceSelector": {}}]
    manifests = render({**SCRAPED, "networkPolicy": {"clients": clients}})
    monitor = one(manifests, "PodMonitor")["spec"]
    assert (
        monitor["selector"] == one(manifests, "Deployment", "molecule-workers")["spec"]["selector"]
    )
    port = monitor["podMetricsEndpoints"][0]["port"]
    assert container(manifests)["ports"] == [{"name": port, "containerPort": 7480}]
    rule = {"ports": [{"port": port}], "from": clients}
    assert rule in one(manifests, "NetworkPolicy")["spec"]["ingress"]


@pytest.mark.parametrize(
    ("values", "is_probed"),
    [
        ({"workers": {"replicas": 1, "healthPort": 0}}, False),
        ({"settings": {"metrics_require_token": True}}, True),
    ],
)
def test_nothing_calls_an_endpoint_that_would_fail(values, is_probed):
    manifests = render(SCRAPED | values)
    assert ("livenessProbe" in container(manifests)) == is_probed
    assert "PodMonitor" not in {each["kind"] for each in manifests}


def test_a_listener_cannot_share_the_port():
    assert "workers.healthPort" in refusal({**SCRAPED, "mllp": {"ports": [7480]}})


def test_the_example_values_make_every_node_regulated():
    manifests = render(
        yaml.safe_load((CHART / "values-production.yaml").read_text())
        | {"backup": {"to": "s3://bucket"}}
    )
    files = one(manifests, "ConfigMap", "molecule-nodes")["data"]
    configs = [
        serve.node_config({"id": "w", **yaml.safe_load(text)}, {}, source=name)
        for name, text in files.items()
        if name.endswith(".yaml")
    ]
    assert [config.security.is_regulated for config in configs] == [True] * 4
