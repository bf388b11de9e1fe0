"""Parse binary log events with `mysql-replication`, and correct what it misreads."""

import struct
import uuid
import zlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from types import SimpleNamespace
from typing import Any, Final, NamedTuple

from pymysql.protocol import MysqlPacket  # type: ignore[import-untyped]
from pymysqlreplication import event as library
from pymysqlreplication import json_binary, row_event
from pymysqlreplication.constants import BINLOG, FIELD_TYPE
from pymysqlreplication.packet import BinLogPacketWrapper

from molecule.connectors.sql.cdc._binlog.gtids import Gtid

TRANSACTION_PAYLOAD: Final = 40
HEARTBEAT_V2: Final = 41
TAGGED_GTID: Final = 42
GTIDS: Final = frozenset(
    {BINLOG.GTID_LOG_EVENT, BINLOG.ANONYMOUS_GTID_LOG_EVENT, TAGGED_GTID, BINLOG.MARIADB_GTID_EVENT}
)
"""The events that start a transaction."""
OPERATIONS: Final = {
    BINLOG.WRITE_ROWS_EVENT_V1: "insert",
    BINLOG.WRITE_ROWS_EVENT_V2: "insert",
    BINLOG.UPDATE_ROWS_EVENT_V1: "update",
    BINLOG.UPDATE_ROWS_EVENT_V2: "update",
    BINLOG.PARTIAL_UPDATE_ROWS_EVENT: "update",
    BINLOG.DELETE_ROWS_EVENT_V1: "delete",
    BINLOG.DELETE_ROWS_EVENT_V2: "delete",
}
COMPRESSED: Final = {
    165: BINLOG.QUERY_EVENT,
    166: BINLOG.WRITE_ROWS_EVENT_V1,
    167: BINLOG.UPDATE_ROWS_EVENT_V1,
    168: BINLOG.DELETE_ROWS_EVENT_V1,
}
"""The plain type of each of MariaDB's compressed events."""
VECTOR: Final = 242
COMPRESSED_COLUMNS: Final = {140: FIELD_TYPE.BLOB, 141: FIELD_TYPE.VARCHAR}
_STORED_AS: Final = {VECTOR: FIELD_TYPE.BLOB, **COMPRESSED_COLUMNS}
"""Column types that the library does not know, and known types with the same layout."""
_KNOWN_METADATA: Final = frozenset(each.value for each in row_event.MetadataFieldType)
_OPTIONS: Final = dict.fromkeys(
    ("only_tables", "ignored_tables", "only_schemas", "ignored_schemas", "freeze_schema",
     "ignore_decode_errors", "verify_checksum", "optional_meta_data", "enable_logging")
)  # fmt: skip
_MYSQL: Final = SimpleNamespace(charset="utf8mb4", _get_dbms=lambda: "mysql")
_MARIADB: Final = SimpleNamespace(charset="utf8mb4", _get_dbms=lambda: "mariadb")
"""Stand-ins for the library's second connection, of which the parsers ask only this."""
_ROW_PARSERS: Final = {
    "insert": row_event.WriteRowsEvent,
    "update": row_event.UpdateRowsEvent,
    "delete": row_event.DeleteRowsEvent,
}
_COMPRESSION_FIELD: Final = 2
_HEADER_BYTES: Final = 19
_LOAD_HEADER_BYTES: Final = 26


class Event(NamedTuple):
    """An event without its checksum."""

    kind: int
    time_s: int
    server_id: int
    end: int
    """The offset after the event, or 0 if the log cannot be resumed there."""
    flags: int
    header: bytes
    body: bytes


@dataclass(frozen=True, slots=True)
class Column:
    """A column, as it was defined when a change was logged."""

    name: str
    type: int
    storage: Any
    """The library's column, which has the lengths and precisions."""
    collation: int | None
    labels: list[bytes]
    """The members of an ENUM or SET."""


class _Packet(BinLogPacketWrapper):  # type: ignore[misc]  # Untyped library.
    def __init__(self, data: bytes) -> None:
        super().__init__(MysqlPacket(data, "utf8"), {}, _MYSQL, (), False, (), **_OPTIONS)

    def read_binary_json(self, size: int, _is_partial: object) -> Any:
        """Give the parser a view, because it copies the rest of its input for every element."""
        data = memoryview(self.read_length_coded_pascal_string(size))
        return json_binary.parse_json(data[0], data[1:]) if data else None

    def read_variable_length_string(self) -> Any:
        """Read a name or label. The library misreads lengths above 127."""
        return self.read(self.read_length_coded_binary())

    def bytes_to_read(self) -> int:
        """Skip the next fields of a table map if the library would reject them as unknown."""
        while (left := int(super().bytes_to_read())) > BINLOG.BINLOG_CHECKSUM_LEN:
            if self.packet.get_all_data()[-left] in _KNOWN_METADATA:
                break
            self.advance(1)
            self.advance(self.read_length_coded_binary())
        return left


class _TableMap(row_event.TableMapEvent):  # type: ignore[misc]  # Untyped library.
    def _sync_column_info(self) -> None:
        """Leave collations as numbers, because the library takes unknown ones for UTF-8."""

    def _read_type_values(self, length: int) -> list[list[bytes]]:
        """Keep labels as bytes, because the library drops those that are not UTF-8."""
        packet, labels = self.packet, []
        end = packet.read_bytes + length
        while packet.read_bytes < end:
            count = packet.read_length_coded_binary()
            labels.append([packet.read_variable_length_string() for _ in range(count)])
        return labels

    def describe(self, types: bytes) -> Iterator[Column]:
        metadata = self.optional_metadata
        collations = iter(metadata.charset_collation_list)
        label_collations = iter(metadata.enum_and_set_collation_list)
        members = {
            FIELD_TYPE.ENUM: iter(metadata.set_enum_str_value_list),
            FIELD_TYPE.SET: iter(metadata.set_str_value_list),
        }
        for at, name in enumerate(metadata.column_name_list):
            storage, collation, labels = self.columns[at], None, []
            if storage.type in members:
                collation, labels = next(label_collations), next(members[storage.type])
            elif self._is_character_column(storage.type, self.dbms):
                collation = next(collations)
            storage.name = name
            storage.unsigned = any(metadata.unsigned_column_list[at : at + 1])
            type_ = types[at] if types[at] in _STORED_AS else storage.type
            yield Column(name, type_, storage, collation, labels)


class _Query(library.QueryEvent):  # type: ignore[misc]  # Untyped library.
    def _declared_post_header_len(self, default: int) -> int:
        """Read LOAD DATA too, because the library's class for it omits the statement."""
        return _LOAD_HEADER_BYTES if self.event_type == BINLOG.EXECUTE_LOAD_QUERY_EVENT else default

    def _advance_to_payload(self, known: int) -> Any:
        size = super()._advance_to_payload(known)
        self.text_at = size + self.status_vars_length + self.schema_length + 1
        return size

    def _read_status_vars_value_for_key(self, _key: int) -> None:
        """Skip the session's variables, because the library rejects those of newer servers."""
        self.packet.advance(self.status_vars_length - 1)


def _parse(
    parser: Any, event: Event, tables: Any = None, server: Any = _MYSQL, **options: Any
) -> Any:
    # The parser of table maps expects a checksum.
    packet = _Packet(b"".join((event.header, event.body, bytes(BINLOG.BINLOG_CHECKSUM_LEN))))
    packet.event_type = event.kind
    return parser(packet, len(event.body), tables or {}, server, **_OPTIONS | options)


def received(data: bytes, *, has_checksum: bool = False) -> Event:
    """Return the event in a packet, which starts with a status byte."""
    packet, at = _Packet(data), 1 + _HEADER_BYTES
    body = data[at : -BINLOG.BINLOG_CHECKSUM_LEN if has_checksum else None]
    kind, time_s, end = packet.event_type, packet.timestamp, packet.log_pos
    return Event(kind, time_s, packet.server_id, end, packet.flags, data[:at], body)


def is_intact(data: bytes) -> bool:
    """Return whether the event in a packet matches its checksum."""
    size = len(data) - 1 - _HEADER_BYTES - BINLOG.BINLOG_CHECKSUM_LEN
    parsed = library.BinLogEvent(_Packet(data), size, {}, _MYSQL, verify_checksum=True)
    return bool(parsed._is_event_valid)  # noqa: SLF001 - the library only logs a mismatch


def announces_checksums(data: bytes) -> bool:
    """Return whether the format description in a packet starts a file with checksums."""
    return bool(_parse(library.FormatDescriptionEvent, received(data)).checksum_algorithm == 1)


def table_id(event: Event) -> int:
    """Return the number that connects a table map with the row events after it."""
    return int(_parse(row_event.RowsEvent, event).table_id)


def table_name(event: Event) -> tuple[str, str]:
    """Return the database and the name of a table map's table."""
    parsed = _parse(row_event.TableMapEvent, event, only_tables=())
    return parsed.schema, parsed.table


def table_columns(event: Event, *, is_mariadb: bool) -> tuple[list[Column], list[str]]:
    """Return a table map's columns and key. Both are empty if the log has no column names."""
    packet = _parse(row_event.TableMapEvent, event, only_tables=()).packet
    packet.advance(1)  # The filter has stopped the parser before the end mark of the name.
    types = packet.read_variable_length_string()
    body, end = event.body, packet.read_bytes
    body = body[: end - len(types)] + bytes(_STORED_AS.get(t, t) for t in types) + body[end:]
    parsed = _parse(_TableMap, event._replace(body=body), server=_MARIADB if is_mariadb else _MYSQL)
    columns, metadata = list(parsed.describe(types)), parsed.optional_metadata
    key = metadata.simple_primary_key_list or metadata.primary_keys_with_prefix
    return columns, [columns[at].name for at in key]


def row_parser(event: Event, columns: Sequence[Any] = ()) -> Any:
    """Return the library's row event, which has not read its rows yet."""
    table = SimpleNamespace(data={"primary_key": ""}, schema="", table="", columns=columns)
    return _parse(_ROW_PARSERS[OPERATIONS[event.kind]], event, {table_id(event): table})


def statement(event: Event) -> tuple[str, str]:
    """Return a query event's default database and its text."""
    parsed = _parse(_Query, event)
    text, logged = parsed.query, event.body[parsed.text_at :]
    # The library escapes bytes that are not UTF-8, which would change the names of tables.
    return parsed.schema.decode(), text if text.encode() == logged else logged.decode("latin-1")


def next_file(event: Event) -> str:
    """Return the file that a rotate event names."""
    return str(_parse(library.RotateEvent, event).next_binlog)


def is_one_phase(prepare: Event) -> bool:
    """Return whether the event that prepares an XA transaction also commits it."""
    return bool(_parse(library.XAPrepareEvent, prepare).one_phase)


def mariadb_flags(gtid: Event) -> int:
    """Return the flags of the event that starts a MariaDB transaction."""
    return int(_parse(library.MariadbGtidEvent, gtid).flags)


def gtid_of(event: Event) -> Gtid | None:
    """Return the ID in the event that starts a transaction, unless that is anonymous."""
    body = event.body
    if event.kind == BINLOG.MARIADB_GTID_EVENT:
        number, domain = struct.unpack_from("<QI", body)
        return Gtid(str(domain), number, str(event.server_id))
    if event.kind == BINLOG.GTID_LOG_EVENT:
        source, number = struct.unpack_from("<x16sQ", body)
        return Gtid(str(uuid.UUID(bytes=source)), number)
    return _tagged_gtid(iter(body)) if event.kind == TAGGED_GTID else None


def _tagged_gtid(data: Iterator[int]) -> Gtid:
    """Read MySQL's newer format, which the library lacks. Each field follows its own number."""

    def integers(count: int) -> Iterator[int]:
        for first in islice(data, count):
            size = (first ^ (first + 1)).bit_length()  # The low 1 bits count the further bytes.
            yield int.from_bytes([first, *islice(data, size - 1)], "little") >> min(size, 8)

    source = list(integers(22))[6:]  # The message's header and the flags come first.
    _, signed_number, _, length = integers(4)
    tag = bytes(islice(data, length)).decode()
    return Gtid(f"{uuid.UUID(bytes=bytes(source))}:{tag}", signed_number >> 1)


def commit_time_ms(gtid: Event) -> int:
    """Return a transaction's commit time, which the library omits. MariaDB logs only the second."""
    if gtid.kind in (BINLOG.GTID_LOG_EVENT, BINLOG.ANONYMOUS_GTID_LOG_EVENT):
        return int.from_bytes(gtid.body[42:49], "little") % 2**55 // 1000
    return gtid.time_s * 1000


def decompress(event: Event) -> Event:
    """Return the plain form of one of MariaDB's compressed events."""
    event, body = event._replace(kind=COMPRESSED[event.kind]), event.body
    is_query = event.kind == BINLOG.QUERY_EVENT
    at = _parse(_Query, event).text_at if is_query else row_parser(event).packet.read_bytes
    return event._replace(body=body[:at] + inflate(body[at:]))


def inflate(data: bytes) -> bytes:
    """Decompress a MariaDB event or column value, whose first byte describes the format."""
    if not data or not data[0]:
        return data[1:]
    window = -zlib.MAX_WBITS if data[0] & 8 else zlib.MAX_WBITS
    return zlib.decompress(data[1 + (data[0] & 7) :], window)


def payload_events(event: Event) -> Iterator[Event]:
    """Yield the events of one of MySQL's compressed transactions."""
    import pyarrow as pa

    packet, fields = _Packet(event.header + event.body), {}
    while field := packet.read_length_coded_binary():
        fields[field] = packet.read_variable_length_string()
    compression = "zstd" if fields[_COMPRESSION_FIELD] == b"\0" else None
    with pa.input_stream(pa.py_buffer(event.body)[packet.read_bytes :], compression) as stream:
        while header := stream.read(_HEADER_BYTES):
            data = b"\0" + header
            body = stream.read(_Packet(data).event_size - _HEADER_BYTES)
            yield received(data)._replace(end=event.end, body=body)
