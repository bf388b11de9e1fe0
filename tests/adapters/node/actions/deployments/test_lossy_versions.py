"""A table must not keep only the last batch, but a version that is deployed keeps working."""

import sqlite3
from contextlib import closing

import pytest
import yaml

from molecule.definition.process.checks import partial_replacements
from molecule.model.errors import InvalidInput
from tests.fakes.working_node import working_node
from tests.generated.operator.targets import repository
from tests.unit.definition.analysis.test_extents import LOOKUP, REPLACE, WATCH

pytestmark = pytest.mark.slow


async def test_only_a_new_version_is_refused(tmp_path, monkeypatch):
    steps = [yaml.safe_load(LOOKUP), yaml.safe_load(REPLACE) | {"values": {"id": "id"}}]
    process = {"molecule": 2, "process": "job", "trigger": yaml.safe_load(WATCH), "steps": steps}
    connections = {"db": ("sql", {"url": f"sqlite:///{tmp_path}/db"})}
    with closing(sqlite3.connect(tmp_path / "db")) as database:
        database.execute("CREATE TABLE t (id INTEGER)")
        async with working_node(tmp_path) as node:
            with monkeypatch.context() as earlier_release:
                earlier_release.setattr(partial_replacements, "losses", lambda _: ())
                await node.apply(repository([process], connections))
            with pytest.raises(InvalidInput, match=r"^process new: .* step store would replace"):
                await node.apply(repository([process, process | {"process": "new"}], connections))
            await node.apply(repository([process], connections))
            await node.submit({"id": 1}, {"id": 2})
            await node.settle()
        assert list(database.execute("SELECT id FROM t")) == [(1,), (2,)]
