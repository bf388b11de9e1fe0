"""Network dependencies as firewall rules, a NetworkPolicy and CSV."""

import csv
import io

import yaml

from molecule.cli.network import egress_rules
from molecule.model.network.report import HubHop
from tests.fakes.network_report import REPORT


def test_rules_allow_resolved_addresses_literal_addresses_and_proxies():
    assert [(str(rule.address), rule.port) for rule in egress_rules.rules(REPORT)] == [
        ("192.0.2.1", 443),
        ("192.0.2.2", 443),
        ("192.0.2.7", 443),
        ("192.0.2.9", 3128),
        ("2001:db8::1", 443),
    ]


def test_destinations_without_a_rule_are_named():
    refused, unresolved, run_time = egress_rules.omissions(REPORT)
    assert "allow list" in refused
    assert "new.test:443" in unresolved
    assert "known only at run time" in run_time


def test_names_stay_inside_comments():
    lines = egress_rules.as_nftables(REPORT).splitlines()
    assert 'ip daddr 192.0.2.1 tcp dport 443 accept comment "erp.test (prod/erp)"' in lines[-5]
    assert lines[-4].count('"') == 2
    assert not [line for line in lines if line.startswith("flush ruleset")]


def test_iptables_has_one_ip_version_and_points_to_the_other():
    text = egress_rules.as_iptables(REPORT, version=4)
    assert "2001:db8" not in text
    assert "--format ip6tables" in text
    assert "-d 2001:db8::1/128" in egress_rules.as_iptables(REPORT, version=6)


def test_the_network_policy_keeps_dns_and_the_other_nodes_reachable():
    spec = yaml.safe_load(egress_rules.as_network_policy(REPORT, {"app": "true"}))["spec"]
    dns, peers, *destinations = spec["egress"]
    assert {port["port"] for port in dns["ports"]} == {53}
    assert peers == {"to": [{"podSelector": {"matchLabels": {"app": "true"}}}]}
    assert destinations[0]["to"] == [{"ipBlock": {"cidr": "192.0.2.1/32"}}]


def test_csv_has_every_destination_and_no_formula():
    rows = list(csv.DictReader(io.StringIO(egress_rules.as_csv(REPORT))))
    assert len(rows) == 7
    assert (rows[0]["owners"], rows[2]["proxy"]) == ("'=1+1", "proxy.test:3128")


def test_a_site_may_still_reach_its_hub_and_its_proxy():
    hub = (
        HubHop(host="hub.test", port=7444, is_proxy=False, addresses=("192.0.2.40",)),
        HubHop(host="proxy.test", port=8080, is_proxy=True, addresses=("192.0.2.41",)),
        HubHop(host="gone.test", port=7444, is_proxy=False, addresses=()),
    )
    report = REPORT.model_copy(update={"hub": hub})
    egress = yaml.safe_load(egress_rules.as_network_policy(report, {"app": "a"}))["spec"]["egress"]
    for address, port in (("192.0.2.40", 7444), ("192.0.2.41", 8080)):
        ports = [{"protocol": "TCP", "port": port}]
        assert {"to": [{"ipBlock": {"cidr": f"{address}/32"}}], "ports": ports} in egress
        assert f"daddr {address} tcp dport {port} " in egress_rules.as_nftables(report)
        assert address in egress_rules.as_csv(report)
    assert "gone.test:7444 (hub)" in egress_rules.omissions(report)[-1]
