"""The rows in which rules version 11 stores a sync stay readable. Never edit these values."""

from molecule.cluster.rules.data.sync_pages import RecordType
from molecule.model.sync import link_layout as layout
from molecule.model.sync.links import Attention, Intent, Link, LostValue, State, Status, WriteKind
from molecule.model.sync.trails import Doubt, Trail

PAGE = (
    b'\n\n["writing",[7,"A"],[{"f":1},{"f":{"$bytes":"AA=="}}],'
    b'["m",[{"f":2},null],["f"],[["B",{}]],[["p",0,3]],4,5],'
    b'[1,"update",{"f":6},{"f":7},{"f":8},[["f",1,9,0]],true,10],[["f",0,11,12]],13,"delete",true]\t'
)
SUMMARY = (
    b'\n[{"compared_at_ms":4,"cursors":["c",null],"cycle":3,"differences":5,"error":"e",'
    b'"identity":"i","mapping":"m","polled_at_ms":2,"scanned_at_ms":1,"spent":{"update":6}},'
    b'{"writing":[2,"11"]},130,"salt",false]'
)


def test_a_stored_link_keeps_its_meaning():
    assert layout.decode_link(layout.page_lines(layout.unpack(PAGE))[1]) == Link(
        ids=[7, "A"],
        agreed=[{"f": 1}, {"f": b"\0"}],
        state=State.WRITING,
        attention=Attention(
            message="m",
            seen=({"f": 2}, None),
            fields=("f",),
            candidates=(("B", {}),),
            parents=(("p", 0, 3),),
            attempts=4,
            due_ms=5,
        ),
        intent=Intent(
            side=1,
            kind=WriteKind.UPDATE,
            expected={"f": 6},
            origin={"f": 7},
            before={"f": 8},
            lost=(LostValue("f", 1, 9),),
            is_confirmed=True,
            until_ms=10,
        ),
        lost=(LostValue(field="f", side=0, value=11, at_ms=12),),
        cycle=13,
        approved=WriteKind.DELETE,
        is_marked=True,
    )


def test_a_stored_summary_keeps_its_meaning():
    status = Status("i", "m", ["c", None], 1, 2, 3, {"update": 6}, "e", 4, 5)
    expected = layout.Summary(status, {State.WRITING: 2}, {State.WRITING: 0b10001}, 130, "salt")
    assert layout.Summary.decode(SUMMARY) == expected


def test_a_trail_of_release_0_8_opens():
    line = (
        b'["conflict",[1,2],[{},{}],null,null,[],-1,null,false,[],'
        b'[[1.5,null],[1,7],[3],[4],[1,"reverted"],[0,8],[null,9],[0]]] '
    )
    trail = Trail((1.5, None), (1, 7), (3,), (4,), (1, Doubt.REVERTED), (0, 8), (None, 9), (0,))
    link = layout.decode_link(line)
    assert link.trail == trail
    assert link.doubt[1] is Doubt.REVERTED
    assert layout.decode_link(layout.encode_link(link)) == link


def test_rows_keep_their_keys():
    entries = layout.index_entries("salt", 1, [7, "C-107", "A7"])
    assert [(key.hex(), name) for key, name in entries] == [
        ("690444b784ec84e1acb56316e312604d6a", "7"),
        ("6974daeba79a5b9c5dd8bc6ca016fe096b", "07"),
        ("6921c7081c866e08921f50eb6ef599edbf", ""),
    ]
    assert RecordType("prod", "erp", "people").space == "sync:a3d94977b9740a0f5ccba644"
    assert (layout.PAGE_LINKS, layout.page_key(4)) == (32, b"p0000000004")
