"""The turns of a site's nodes, and the stages of a hub's upgrade."""

import pytest

from molecule.hybrid.deployment.rollout_stages import Rollout
from molecule.hybrid.upgrades.hub_rollout import Observation, SiteUpgrade, advance
from molecule.hybrid.upgrades.site_coordinator import decide
from molecule.model.hybrid.upgrades import NodeProgress, SiteStatus


@pytest.mark.parametrize(
    ("states", "unhealthy", "turn", "expected"),
    [
        ("ready ready ready", "", "", ("waiting", "a")),
        ("ready ready downloading", "", "", ("downloading", "")),
        ("ready ready unknown", "", "", ("waiting", "")),
        ("ready ready refused", "", "", ("refused", "")),
        ("ready ready ready", "c", "", ("waiting", "")),
        ("ready ready ready", "", "b", ("installing", "")),
        ("ready installing ready", "", "", ("installing", "")),
        ("unknown ready ready", "a", "a", ("installing", "")),
        ("upgraded ready ready", "", "a", ("waiting", "b")),
        ("upgraded failed ready", "", "b", ("failed", "")),
        ("upgraded upgraded upgraded", "a", "c", ("waiting", "")),
        ("upgraded upgraded upgraded", "", "c", ("upgraded", "")),
    ],
)
def test_only_one_node_of_a_healthy_site_gets_a_turn(states, unhealthy, turn, expected):
    nodes = {
        name: NodeProgress(state=state) for name, state in zip("abc", states.split(), strict=True)
    }
    status, next_node = decide(nodes, list(unhealthy), turn)
    assert (status.state, next_node) == expected


STAGED = SiteUpgrade(None, {"lab": 0, "plant": 1}, 100, Rollout("bundle", ("lab",), 1, 1))


def seen(at_ms, **states):
    return {site: Observation(SiteStatus(state=state), at_ms) for site, state in states.items()}


def test_the_next_stage_needs_a_healthy_report_after_the_soak():
    soaking = advance(STAGED, seen(10, lab="upgraded"), 10)
    assert advance(soaking, seen(10, lab="upgraded"), 200).rollout.stage == 0
    assert advance(soaking, seen(200, lab="waiting"), 200).rollout.stage == 0
    last = advance(soaking, seen(200, lab="upgraded"), 200)
    assert (last.rollout.stage, last.is_complete) == (1, False)
    assert advance(last, seen(300, lab="upgraded", plant="upgraded"), 300).is_complete


@pytest.mark.parametrize(("state", "stays_halted"), [("failed", True), ("refused", False)])
def test_only_a_halt_for_a_refusal_ends_by_itself(state, stays_halted):
    halted = advance(STAGED, seen(10, lab=state), 10)
    assert halted.rollout.halt.site == "lab"
    assert bool(advance(halted, seen(20, lab="waiting"), 20).rollout.halt) == stays_halted
