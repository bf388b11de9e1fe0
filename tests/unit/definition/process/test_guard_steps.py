"""`guard`: which requests it limits, and what it cannot be combined with."""

import pytest

from molecule.definition.package import build
from molecule.model.settings.connection_gate_policy import GatePolicy
from tests.unit.definition.builders import REGISTRY, format_findings

ASK = "{id: ask, type: http.request, connection: d, path: /}"

PARTNER = GatePolicy("guard:partner", rate_limit=5, rate_per_ms=1_000)


def guard(body: str = ASK, gate: str = "rate: {limit: 5, per: 1s}", name: str = "partner") -> str:
    return f"{{id: g, type: guard, name: {name}, {gate}, body: [{body}]}}"


def built(steps: str, gate: str = "", options: str = "{}") -> tuple[list[str], list[GatePolicy]]:
    """Faults of a process with these steps, and the gates that the cluster hears of."""
    files = {
        "processes/a.yaml": f"molecule: 2\nprocess: a\noptions: {options}\nsteps: [{steps}]\n",
        "processes/c.yaml": (
            f"molecule: 2\nprocess: c\ntrigger: {{type: called}}\nsteps: [{ASK}]\n"
        ),
        "connections/d.yaml": f"connection: d\nconnector: http\n{gate}\n",
        "environments/dev.yaml": "environment: dev\nconnections: {d: {base_url: 'http://d'}}\n",
    }
    found = build({path: text.encode() for path, text in files.items()}, "dev", REGISTRY)
    gates = [gate for one in found.versions if one.process == "a" for gate in one.options.gates]
    return format_findings(found.findings), gates


@pytest.mark.parametrize("inside", [ASK, "{id: open, type: call, process: c}"])
def test_a_guard_policy_is_deployed_for_direct_and_called_requests(inside: str) -> None:
    faults, gates = built(guard(inside))
    assert faults == []
    assert PARTNER in gates


def test_a_guard_may_bound_how_many_are_under_way_beside_a_rate_of_the_connection() -> None:
    faults, gates = built(guard(gate="concurrency: 3"), "rate: {limit: 5, per: 1s}")
    assert faults == []
    assert GatePolicy("guard:partner", at_once=3) in gates


def test_a_guard_without_requests_inside_deploys_no_policy() -> None:
    steps = f"{guard('{id: note, type: log, message: a}')}, {ASK}"
    assert built(steps) == ([], [GatePolicy("d")])


OTHER = guard(ASK.replace("ask", "other"), "rate: {limit: 6, per: 1s}").replace("id: g", "id: h")


@pytest.mark.parametrize(
    ("steps", "gate", "what"),
    [
        (guard(gate="label: none"), "", "guard needs at least one of rate, breaker"),
        (guard(), "rate: {limit: 1, per: 1s}", "both set `rate`"),
        (guard(OTHER), "", "guards cannot be nested, and this one is inside the guard partner"),
        (f"{guard()}, {OTHER}", "", "two guards are named partner but have different settings"),
        (
            guard("{id: all, type: http.paginate, effect: once, connection: d}"),
            "",
            "the `rate` of its guard cannot be enforced",
        ),
        (guard(name="Our Partner"), "", "must be at most 63 lowercase letters"),
        (guard(gate="rate: {limit: 5, per: 1s, more: 1}"), "", "unknown field more"),
    ],
)
def test_conflicting_guard_settings_are_a_validation_error(
    steps: str, gate: str, what: str
) -> None:
    faults, _ = built(steps, gate)
    assert what in " ".join(faults)


def test_a_connection_breaker_can_be_combined_with_a_guard_rate() -> None:
    breaker = "breaker: {failures: 3, within: 60s, open: 2s}"
    faults, gates = built(guard(), breaker)
    assert (faults, len(gates)) == ([], 2)
