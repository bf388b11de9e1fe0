"""A sync keeps its links through an upgrade from the last release, a rollback and a restore."""

import json
import shutil
import sqlite3
from contextlib import closing

import pytest

from tests.upgrade import releases
from tests.upgrade.single_node import restore_command, running_node

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

SYNC = "syncs/test/people"
PEOPLE = {
    "source": {"table": "people"},
    "target": {"table": "people"},
    "match": {"email": "email"},
    "fields": {"email": "email", "name": "name"},
    "direction": "both",
    "deletes": "delete",
}
STEP = {"id": "sync", "type": "sync", "source": "erp", "target": "shop", "records": {"p": PEOPLE}}
BACKUP = {"backup": {"to": "backups"}}


def test_links_and_history_survive(tmp_path):
    old, node = releases.shared_source(releases.latest()), tmp_path / "node"

    def sql(side, statement):
        with closing(sqlite3.connect(tmp_path / f"{side}.db")) as database, database:
            return database.execute(statement).fetchall()

    def both_sides():
        erp, shop = (sql(side, "select email, name from people order by id") for side in sides)
        assert erp == shop
        return " ".join(f"{email}={name}" for email, name in erp)

    sides = ("erp", "shop")
    for side in sides:
        sql(side, "create table people (id integer primary key, email text, name text)")
    sql("erp", "insert into people values (11,'a','Ann'), (12,'b','Bob'), (13,'c','Cy')")

    with running_node(old, node, settings=BACKUP) as api:
        deploy(api, tmp_path)
        run(api, "start")
    # Only a link can pair a record whose match value has changed.
    sql("erp", "update people set email = 'a2' where id = 11")
    with running_node(releases.ROOT, node, settings=BACKUP) as api:
        run(api, "start")
        assert both_sides() == "a2=Ann b=Bob c=Cy"
    sql("shop", "update people set email = 'b2' where email = 'b'")
    with running_node(old, node, settings=BACKUP) as api:
        run(api, "start")
        assert both_sides() == "a2=Ann b2=Bob c=Cy"

    sql("erp", "update people set name = 'wrong' where id = 13")
    with running_node(releases.ROOT, node, settings=BACKUP) as api:
        api.finalize()
        mistake = run(api, "start")
        assert both_sides() == "a2=Ann b2=Bob c=wrong"
        api.call("POST", "cluster/backup", {})

    restored = tmp_path / "restored"
    shutil.copytree(node / "backups", restored / "backups")
    with running_node(releases.ROOT, restored, prepare=restore_command(restored)) as api:
        release = {"environment": "test", "assume": "done", "triggers": True}
        api.call("POST", "cluster/release/people", release)
        run(api, "undo", execution=mistake)
        run(api, "start")
        assert both_sides() == "a2=Ann b2=Bob c=Cy"


def deploy(api, folder):
    urls = {side: {"url": f"sqlite:///{folder / side}.db"} for side in ("erp", "shop")}
    files = {
        "processes/people.yaml": {"molecule": 2, "process": "people", "steps": [STEP]},
        "environments/test.yaml": {"environment": "test", "connections": urls},
        **{f"connections/{side}.yaml": {"connection": side, "connector": "sql"} for side in urls},
    }
    texts = {path: json.dumps(content) for path, content in files.items()}
    api.call("POST", "apply?environment=test", {"files": texts})


def run(api, action, **arguments):
    execution = api.call("POST", f"{SYNC}/{action}", arguments)["execution"]
    api.wait_for_state(execution, "COMPLETED")
    return execution
