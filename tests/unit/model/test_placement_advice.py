"""Placement advice from probe results by location."""

import pytest
import yaml

from molecule.model.network.placement_advice import Location, Placement, advise
from molecule.model.network.probes import ProbeResult

NEAR = ProbeResult(status="ok", latency_us=900)
FAR = ProbeResult(status="ok", latency_us=120_000)
DOWN = ProbeResult(status="failed", failed_stage="tcp", detail="timed out")
UNKNOWN = ProbeResult(status="unknown")


def at(name, result, zone="", **labels):
    return Location(name, {"erp": result}, zone, labels)


def advice(*locations, **placement):
    return advise("orders", Placement(**placement), ["erp"], locations, far_us=50_000)


def suggested(found):
    return yaml.safe_load(found.suggestion)["placement"]


@pytest.mark.parametrize(
    ("other", "placement"),
    [
        (NEAR, {}),
        (UNKNOWN, {}),
        (DOWN, {"require": {"near": "erp"}}),
        (DOWN, {"zone": "plant"}),
        (FAR, {"prefer": {"near": "erp"}}),
    ],
)
def test_no_advice_is_given_without_a_problem_where_the_process_runs(other, placement):
    assert advice(at("a", NEAR, "plant", near="erp"), at("b", other), **placement) is None


def test_an_unreachable_destination_requires_the_label_that_most_good_locations_have():
    found = advice(
        at("a", NEAR, disk="ssd", lan="yes", os="linux"),
        at("b", NEAR, lan="yes", os="linux"),
        at("c", DOWN, os="linux"),
    )
    assert [(each.kind, each.location) for each in found.problems] == [("unreachable", "c")]
    assert (found.better, suggested(found)) == (("a", "b"), {"require": {"lan": "yes"}})


def test_a_preference_does_not_excuse_an_unreachable_destination():
    assert advice(at("a", NEAR, near="erp"), at("b", DOWN), prefer={"near": "erp"}).problems


def test_a_distant_destination_only_prefers_a_label_and_keeps_other_requirements():
    found = advice(at("a", NEAR, gpu="1", near="erp"), at("b", FAR, gpu="1"), require={"gpu": "1"})
    assert found.problems[0].detail == "120 ms round trip"
    assert suggested(found) == {"require": {"gpu": "1"}, "prefer": {"near": "erp"}}


def test_a_wrong_zone_is_replaced():
    found = advice(at("a", NEAR, "plant"), at("b", FAR, "cloud"), zone="cloud")
    assert suggested(found) == {"zone": "plant"}


def test_a_distant_location_is_better_than_an_unreachable_one_even_without_labels():
    found = advice(at("a", FAR), at("b", DOWN))
    assert (found.better, found.suggestion) == (("a",), "")


def test_nothing_is_suggested_if_no_location_is_known_to_reach_the_destination():
    found = advice(at("a", UNKNOWN, near="erp"), at("b", DOWN))
    assert (found.better, found.suggestion) == ((), "")
