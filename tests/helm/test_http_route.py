"""The chart publishes the nodes through the Gateway API."""

import pytest

from tests.helm.chart import one, refusal, render

pytestmark = pytest.mark.server

ROUTE = {
    "enabled": True,
    "parentRefs": [{"name": "public", "namespace": "gateways"}],
    "host": "molecule.example.com",
    "caConfigMap": "molecule-ca",
}


def test_the_gateway_verifies_a_name_that_the_nodes_certificates_have():
    manifests = render({"httpRoute": ROUTE})
    route, policy = (one(manifests, kind)["spec"] for kind in ("HTTPRoute", "BackendTLSPolicy"))
    (backend,), (target,) = route["rules"][0]["backendRefs"], policy["targetRefs"]
    assert route["hostnames"] == [ROUTE["host"]]
    assert (backend["name"], backend["port"]) == (target["name"], 443)
    assert policy["validation"]["caCertificateRefs"][0]["name"] == "molecule-ca"
    (init,) = one(manifests, "StatefulSet")["spec"]["template"]["spec"]["initContainers"]
    assert f"--address={policy['validation']['hostname']}" in init["command"]


@pytest.mark.parametrize("field", ["parentRefs", "host", "caConfigMap"])
def test_a_missing_value_is_named(field):
    values = {"httpRoute": {name: value for name, value in ROUTE.items() if name != field}}
    assert f"httpRoute.{field} is" in refusal(values)
