"""`breaker`, `rate` and `at_once` of a connection's file."""

import pytest

from molecule.definition.package import build, open_package
from molecule.model.settings.connection_gate_policy import GatePolicy
from tests.unit.definition.builders import REGISTRY, format_findings
from tests.unit.definition.late_flights import FILES

_FILE = "connections/airline-desk.yaml"


def with_gate(text: str) -> dict[str, bytes]:
    head = b"connection: airline-desk\nconnector: http\n"
    return {**FILES, _FILE: head + text.encode()}


def test_breaker_rate_and_concurrency_settings_reach_the_cluster_and_the_worker() -> None:
    files = with_gate(
        "breaker: {failures: 5, within: 30s, open: 60s}\nrate: {limit: 50, per: 1s, burst: 10}\n"
        "concurrency: 20\n"
    )
    built = build(files, "dev", REGISTRY)
    assert format_findings(built.findings) == []
    policy = GatePolicy("airline-desk", 5, 30_000, 60_000, 50, 1_000, 10, 20)
    version = built.versions[0]
    assert policy in version.options.gates
    opened = open_package(version.package, built.environment_settings, REGISTRY)
    assert opened.connections["airline-desk"].gate == policy


def test_a_connection_without_limits_gets_an_empty_policy_that_replaces_an_old_one() -> None:
    gates = build(FILES, "dev", REGISTRY).versions[0].options.gates
    assert GatePolicy("airline-desk") in gates
    assert not any(policy.is_gated for policy in gates)


@pytest.mark.parametrize(
    ("text", "what"),
    [
        ("breaker: {failures: 5, within: 30s}", "breaker: open is missing"),
        ("breaker: {failures: 0, within: 30s, open: 1m}", "breaker.failures: must be from 1 to"),
        ("breaker: {failures: 5, within: soon, open: 1m}", "breaker.within: must be a duration"),
        ("breaker: {failures: 5, within: 30s, open: 2d}", "breaker.open: must be from 1ms to 1d"),
        ("breaker: 5", "breaker: must be"),
        ("rate: {per: 1s}", "rate: limit is missing"),
        ("rate: {limit: many, per: 1s}", "rate.limit: must be an integer"),
        ("rate: {limit: 5, per: 0s}", "rate.per: must be from 1ms to 1d"),
        ("rate: {limit: 5, per: 1s, bursts: 2}", "rate.bursts: unknown field bursts"),
        ("rate: {limit: 5, per: 1s, burst: -1}", "rate.burst: must be from 0 to"),
        ("concurrency: 0", "concurrency: must be from 1 to 1000"),
    ],
)
def test_incomplete_or_invalid_limit_settings_are_a_finding(text: str, what: str) -> None:
    findings = "\n".join(format_findings(build(with_gate(f"{text}\n"), "dev", REGISTRY).findings))
    assert what in findings
    assert _FILE in findings
