"""A voter with a flipped bit in its keyed store stops, and the others name it and keep the keys."""

import json
import sqlite3
from contextlib import closing

import pytest

from molecule.cli.local.local_cluster import LocalClusterError
from tests.cluster.polling import retry_until_success, wait_for
from tests.cluster.test_diagnostics import told

pytestmark = pytest.mark.asyncio(loop_scope="session")

PAY = """molecule: 2
process: pay
steps:
  - id: pay
    type: http.request
    connection: target
    method: POST
    path: /told/${name}
    once_per: {payment: name}
"""


async def pay(cluster, key, at):
    body = {"process": "pay", "environment": "paying", "input": {"name": "invoice"}}
    response = await retry_until_success(
        lambda: cluster.post("/api/v1/executions", body, at=at, key=key, wait="60s")
    )
    assert response.json()["state"] == "COMPLETED"


async def test_the_log_the_alert_and_the_doctor_name_a_flipped_value(own_cluster):
    cluster = own_cluster
    settings = {
        "environment": "paying",
        "connections": {"target": {"base_url": cluster.recorder.url}},
    }
    files = {
        "processes/pay.yaml": PAY,
        "connections/target.yaml": "connection: target\nconnector: http\n",
        "environments/paying.yaml": json.dumps(settings),
    }
    await cluster.deployed(files, "paying")
    leader, victim = await cluster.leader(), await cluster.follower()
    await pay(cluster, "first", victim)
    (state_file,) = cluster.place(victim).data.glob("generations/*/state.db")

    async def flushed_value():
        with closing(sqlite3.connect(state_file)) as connection:
            query = "SELECT rowid, value FROM keyed WHERE expires_at_ms AND substr(key, 1, 5) = ?"
            return connection.execute(query, (b"once/",)).fetchone()

    rowid, value = await wait_for(flushed_value, "the key to reach the disk", 60, lambda: None)
    await cluster.stop(victim)
    with closing(sqlite3.connect(state_file)) as connection, connection:
        changed = bytes([value[0] ^ 1]) + value[1:]
        connection.execute("UPDATE keyed SET value = ? WHERE rowid = ?", (changed, rowid))
    cluster.local.start(cluster.place(victim))
    seen = {}

    async def is_named():
        seen["alerts"] = json.dumps(await cluster.read("alerts", at=leader))
        return "KeyedStoreDamaged" in seen["alerts"] or None

    await wait_for(is_named, "the alert", 180, lambda: seen)
    assert "keyed_store_damaged" in cluster.log(victim)
    findings = json.loads((await told(cluster, "doctor", "-o", "json"))[1])["items"]
    assert [one["about"] for one in findings if "replace the voter" in one["then"]] == [victim]
    assert not [one for one in findings if one["then"].startswith("start")]
    assert not [one for one in findings if "unreachable at" in one["told"]]

    await pay(cluster, "second", leader)
    assert cluster.recorder.count("invoice") == 1
    cluster.local.start(cluster.place(victim))
    with pytest.raises(LocalClusterError):
        await cluster.local.wait_until_ready(cluster.place(victim), within_s=30)
    assert cluster.log(victim).count("keyed_store_damaged") == 2
