"""The frames of a stored checkpoint gain the facts that their release did not record."""

import copy

import pytest

from molecule.migrations.checkpoints import upgrade_frames

UNKNOWN, DEFINITE = {"class": "transient.unknown"}, {"class": "transient.definite"}
PLACES = {
    "top": lambda sequence: sequence,
    "block": lambda sequence: {"inner": {"child": sequence}},
    "loop": lambda sequence: {"inner": {"active": {"0": {}, "1": sequence}}},
    "paths": lambda sequence: {"inner": {"failed": [], "active": [["inner", sequence]]}},
}


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize(
    ("stored", "added"),
    [
        ({"tries": 1, "failed": UNKNOWN}, {"unsure": True}),
        ({"tries": 1, "failed": DEFINITE}, {}),
        ({"tries": 0, "failed": UNKNOWN}, {}),
        ({"streamed": "s", "told": 7}, {"counts": [0, 7]}),
        ({"streamed": "s", "told": 7, "counts": [2, 5]}, {}),
        ({"batched": 1, "outputs": [1, 2]}, {"routed": [], "bypassed": 0, "produced": 2}),
        ({"batched": 1, "outputs": [1, 2], "routed": [["a", [3]]], "bypassed": 1}, {"produced": 2}),
        ({"batched": 1, "outputs": [1], "routed": [], "bypassed": 0, "produced": 9}, {}),
    ],
)
def test_a_frame_at_any_depth_gains_only_what_it_lacks(place, stored, added):
    frame = copy.deepcopy(stored)
    upgrade_frames([{}, PLACES[place]({"inner": frame})], len)
    assert frame == stored | added
