"""The MySQL libraries still call the methods and read the tables that Molecule replaces.

The tests with a real server check the results, but some of those run only against MySQL.
"""

import inspect
import re
import struct

import aiomysql
import pytest
from pymysqlreplication import json_binary
from pymysqlreplication.constants import FIELD_TYPE

from molecule.connectors.sql.cdc._binlog import events, server, values
from molecule.connectors.sql.dialects.mysql import driver
from tests.ports import free_port

CALLERS = (events.library, events.row_event, aiomysql.connection, aiomysql.cursors)


def assert_overrides(subclass, names):
    source = "".join(map(inspect.getsource, CALLERS))
    assert names
    for name in names:
        own, base = (inspect.signature(getattr(each, name)) for each in subclass.__mro__[:2])
        assert len(own.parameters) == len(base.parameters), name
        assert re.search(rf"\.{name}\(", source), name


@pytest.mark.parametrize(
    "subclass", [events._Packet, events._TableMap, events._Query, server._Cursor]
)
def test_the_library_calls_each_overridden_method(subclass):
    methods = {name for name, value in vars(subclass).items() if inspect.isfunction(value)}
    assert_overrides(subclass, methods - {"__init__", "describe"})


async def test_the_driver_calls_the_overrides_of_its_connection(monkeypatch):
    async def stay_disconnected(_connection):
        pass

    monkeypatch.setattr(aiomysql.Connection, "_connect", stay_disconnected)
    connection = await driver.connect(needs_tls=True, host="127.0.0.1", port=free_port())
    assert_overrides(
        type(connection), ["query", "escape", "ensure_closed", "_request_authentication"]
    )
    result = inspect.getsource(aiomysql.connection.MySQLResult)
    assert "in TEXT_TYPES" in result
    assert "self._read_row_from_packet(" in result


def test_sql_values_in_json_are_read_by_the_replacement():
    assert json_binary.parse_opaque is values._sql_value_in_json
    negative_time = struct.pack("<BBq", FIELD_TYPE.TIME, 8, -(30 << 36 | 500_000))
    parsed = json_binary.parse_json(json_binary.JSONB_TYPE_OPAQUE, memoryview(negative_time))
    assert parsed == "-30:00:00.500000"
