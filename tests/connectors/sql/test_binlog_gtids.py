"""GTID sets behave as sets, and survive their text form."""

import random

from molecule.connectors.sql.cdc._binlog.gtids import Gtid, GtidSet

UUID = "3e11fa47-71ca-11e1-9e33-c80aa9429562"


def test_a_mysql_set_equals_a_plain_set():
    choose = random.Random(1).choice
    every = [Gtid(name, number) for name in (UUID, f"{UUID}:tag") for number in range(1, 9)]
    gtids, expected = GtidSet(f"{UUID.upper()}:1-2:tag:1,\n{UUID}:3"), {*every[:3], every[8]}
    for _ in range(200):
        assert {each for each in every if each in gtids} == expected
        former, gtid, method = GtidSet(str(gtids)), choose(every), choose(["add", "discard"])
        is_lost = method == "discard" and gtid in expected
        for each in gtids, expected:
            getattr(each, method)(gtid)
        assert gtids.covers(former) != is_lost


def test_a_mariadb_set_keeps_the_last_transaction_of_each_domain():
    gtids = GtidSet("0-1-9,5-1-2", "", "0-2-10,5-2-1")
    assert str(gtids) == "0-2-10,5-1-2"
    assert [gtids.covers(GtidSet(each)) for each in ("0-1-3", "5-1-3", "6-1-1")] == [
        True,
        False,
        False,
    ]
