"""When a hub trusts itself, what a site keeps, and how settings are adopted."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from molecule.cluster.state.cluster_state import ClusterState
from molecule.hybrid.recovery import adopted_settings, differences
from molecule.hybrid.recovery.differences import Secrets
from molecule.model.errors import Conflict
from molecule.model.hybrid.recovery import Inventory, StoredCredential
from molecule.model.settings.site_overrides import for_site
from molecule.node.moves import site_holds
from molecule.node.moves.site_holds import Hold, Ledger


@pytest.mark.parametrize(
    ("revision", "basis", "is_informed"),
    [
        ("ab:10", (5, 0), True),
        ("ab:9", (0, 0), True),
        ("ab:11", (0, 0), False),
        ("cd:1", (0, 0), False),
        ("", (0, 0), True),
        ("", (5, 0), False),
        ("", (0, 7), False),
    ],
)
def test_a_hub_is_informed_if_it_issued_the_revision(revision, basis, is_informed):
    assert differences.is_informed(Ledger("ab:10"), revision, basis) is is_informed


def test_a_new_hub_compares_a_site_that_stores_no_revision():
    basis = site_holds.basis(ClusterState())
    assert not differences.is_informed(Ledger(), "", basis)
    assert differences.is_informed(Ledger(basis=basis), "", basis)


@pytest.mark.parametrize(
    ("adopts", "kept"),
    [(True, {"used": "", "unused": "", "rotated": "old", "gone": "g"}), (False, {"used": ""})],
)
def test_a_decision_never_keeps_a_revoked_credential(adopts, kept):
    hub = Secrets({"rotated": "old", "same": "s", "gone": "g", "own": "o"}, {})
    stored = {"used": "u", "unused": "n", "revoked": "r", "rotated": "new", "same": "s"}
    inventory = Inventory(
        credentials={
            name: StoredCredential(stamp=stamp, is_used=name != "unused")
            for name, stamp in stored.items()
        },
        local_credentials=("own",),
        bindings={"used": "bank"},
    )
    found = tuple(differences.of_credentials(hub, inventory, Ledger(credentials=("revoked",))))
    after = differences.decided(Ledger(hold=Hold(1, "ab:7", found)), hub, (0, 0), adopts=adopts)
    assert (after.kept_credentials, after.kept_bindings) == (kept, {"used": ""})
    assert differences.is_informed(after, "ab:7", (0, 0))
    later = differences.without_superseded(after, Secrets({"used": "set"}, {}))
    assert later.kept_credentials.keys() <= {"unused"}


def _mappings(values):
    return st.dictionaries(st.sampled_from("xy"), values)


_SECTIONS = st.fixed_dictionaries(
    {
        "values": _mappings(st.integers(0, 2)),
        "connections": _mappings(_mappings(st.integers(0, 1))),
        "triggers": _mappings(st.booleans()),
    }
)


@given(
    shared=_SECTIONS,
    overrides=st.dictionaries(st.sampled_from("abc"), _SECTIONS),
    adopted=st.dictionaries(st.sampled_from("abc"), _SECTIONS, min_size=1),
)
def test_adopted_sites_get_their_settings_and_the_others_keep_theirs(shared, overrides, adopted):
    hub, others = {**shared, "sites": overrides}, set("abc") - adopted.keys()
    merged = adopted_settings.merge(hub, adopted, others)
    for site in "abc":
        assert for_site(merged, site) == adopted.get(site, for_site(hub, site))


def test_sites_that_disagree_on_a_shared_setting_are_not_adopted_together():
    plain = {"values": {}, "connections": {}, "triggers": {}}
    with pytest.raises(Conflict, match="different `strict` settings"):
        adopted_settings.merge(plain, {"a": plain, "b": plain | {"strict": True}}, ())
