"""`file.read` and `file.write` in real folders."""

import gzip
import os
from pathlib import Path
from typing import Any

import pytest

from molecule.connector_base.file import read as base_read
from molecule.connector_base.file.write import temporary_name
from molecule.connectors.file import read as file_read
from molecule.connectors.file import write
from molecule.connectors.file.connector import File
from molecule.data.lists.document_lists import reference_of
from molecule.formats import reading
from molecule.model.document import DocumentRef, Stored
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import StaleToken, StepError
from tests.components.builders import Fence, a_call, a_client, a_context, a_document, a_step

WRITE = "{type: file.write, connection: out, path: 'late/${name}.json'}"


async def perform(root: Path, config: str, value: Any, settings: str = "", **call: Any) -> Any:
    client = a_client("file", f"{{root: {root}{settings}}}")
    await client.open()
    operation = a_step(config).component
    request = operation.prepare(a_document(value), a_context())
    reply = await operation.perform(client, request, a_call(**call))
    await client.close()
    return reply


def files(root: Path) -> list[str]:
    return sorted(str(path.relative_to(root)) for path in root.rglob("*") if path.is_file())


async def test_a_document_is_written_whole_and_nothing_else_is_left(tmp_path: Path) -> None:
    await perform(tmp_path, WRITE, {"name": "UA1"})
    assert files(tmp_path) == ["late/UA1.json"]
    assert (tmp_path / "late/UA1.json").read_bytes() == b'{"name":"UA1"}'


async def test_a_retry_reuses_the_temporary_file_of_a_fenced_write(tmp_path: Path) -> None:
    with pytest.raises(StaleToken):
        await perform(tmp_path, WRITE, {"name": "UA1"}, fence=Fence(down=True))
    assert not (tmp_path / "late/UA1.json").exists()
    for _ in range(2):
        await perform(tmp_path, WRITE, {"name": "UA1"})
    assert files(tmp_path) == ["late/UA1.json"]


async def test_a_thread_of_an_earlier_try_that_wakes_up_late_spoils_nothing(tmp_path: Path) -> None:
    client: File = a_client("file", f"{{root: {tmp_path}}}")

    class Late(Fence):
        def __call__(self) -> None:
            # It has opened its file, and gets no further.
            _, folder = write.open_destination(client, "late/UA1.json")
            name = temporary_name(a_call().effect_key, "late/UA1.json")
            assert (folder.path / name).exists()
            with pytest.raises(TypeError):
                write._write_chunk(folder, name, None, 0, 14)  # type: ignore[arg-type]

    await perform(tmp_path, WRITE, {"name": "UA1"}, fence=Late())
    assert (tmp_path / "late/UA1.json").read_bytes() == b'{"name":"UA1"}'


@pytest.mark.parametrize("name", ["../out", "a/../../out", "/etc/out", "x\0y", "..", "a/./b"])
async def test_a_name_that_leaves_the_root_is_an_error_of_the_document(
    tmp_path: Path, name: str
) -> None:
    for config in ("{type: file.write, connection: o, path: '${name}'}",):
        with pytest.raises(
            StepError, match="not a valid path relative to the connection root"
        ) as raised:
            await perform(tmp_path / "in", config, {"name": name})
        assert raised.value.error_class is ErrorClass.DATA
    assert files(tmp_path) == []


async def test_a_link_out_of_the_root_is_not_followed(tmp_path: Path) -> None:
    (tmp_path / "in").mkdir()
    (tmp_path / "secret.json").write_text("1")
    (tmp_path / "in" / "way").symlink_to(tmp_path)
    for type_ in ("read", "write"):
        config = f"{{type: file.{type_}, connection: i, path: way/secret.json}}"
        with pytest.raises(StepError, match="outside the connection root"):
            await perform(tmp_path / "in", config, {})
    assert (tmp_path / "secret.json").read_text() == "1"


@pytest.mark.parametrize(
    ("format_", "content", "values"),
    [
        ("json", b'{"id": 9007199254740993}', ({"id": 9007199254740993},)),
        ("json_lines", b'{"a":1}\n\n{"a":2}\n', ({"a": 1}, {"a": 2})),
        ("csv", b'a,b\n1,"x\ny"\n', ({"a": "1", "b": "x\ny"},)),
        ("text", "Köln".encode(), ("Köln",)),
        ("bytes", b"\x00\xff", (b"\x00\xff",)),
    ],
)
async def test_a_file_is_read_in_its_format(
    tmp_path: Path, format_: str, content: bytes, values: tuple[Any, ...]
) -> None:
    (tmp_path / "a").write_bytes(content)
    (tmp_path / "a.gz").write_bytes(gzip.compress(content))
    plain = f"{{type: file.read, connection: i, path: a, format: {format_}}}"
    packed = f"{{type: file.read, connection: i, path: a.gz, format: {format_}, compression: gzip}}"
    assert (await perform(tmp_path, plain, {})).values == values
    assert (await perform(tmp_path, packed, {})).values == values


@pytest.mark.parametrize("large", ["false", "true"])
async def test_a_pipe_holds_up_no_thread(tmp_path: Path, large: str) -> None:
    async def keep(content: bytes) -> DocumentRef:
        return reference_of(content)

    os.mkfifo(tmp_path / "a")
    config = f"{{type: file.read, connection: i, path: a, format: bytes, large: {large}}}"
    with pytest.raises(StepError, match="a: not a regular file"):
        await perform(tmp_path, config, {}, keep=keep)


@pytest.mark.parametrize(("format_", "line"), [("csv", b"x\n"), ("json_lines", b"{}\n")])
async def test_a_packed_bomb_is_an_error_before_it_fills_the_memory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, format_: str, line: bytes
) -> None:
    monkeypatch.setattr(
        reading.MEMORY_LIMIT, "bytes_max", 6_000_000
    )  # such documents take 700 bytes each
    (tmp_path / "a").write_bytes(gzip.compress(b"[]\n" + line * 10_000))
    config = f"{{type: file.read, connection: i, path: a, format: {format_}, compression: gzip}}"
    with pytest.raises(StepError, match="memory"):
        await perform(tmp_path, config, {})


@pytest.mark.parametrize(
    ("format_", "content", "told"),
    [
        ("csv", b"a,b\n1,2\n3\n", "a:3: the row has 1 fields, but the header has 2"),
        ("json", b"{", "invalid JSON"),
        ("text", b"\xff", "invalid utf-8"),
        ("csv", b"", "has no CSV header"),
    ],
)
async def test_a_bad_record_is_a_data_error_with_its_line(
    tmp_path: Path, format_: str, content: bytes, told: str
) -> None:
    (tmp_path / "a").write_bytes(content)
    with pytest.raises(StepError, match=told) as raised:
        await perform(
            tmp_path, f"{{type: file.read, connection: i, path: a, format: {format_}}}", {}
        )
    assert raised.value.error_class is ErrorClass.DATA


async def test_a_large_file_is_stored_part_by_part(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(base_read, "PART_BYTES", 4)
    monkeypatch.setattr(file_read, "PART_BYTES", 4)
    (tmp_path / "a").write_bytes(b"a\n1\n2\n")
    kept: list[bytes] = []

    async def keep(content: bytes) -> DocumentRef:
        kept.append(content)
        return reference_of(content)

    read = "{type: file.read, connection: i, path: a, format: bytes, large: true}"
    reply = await perform(tmp_path, read, {}, keep=keep)
    assert kept == [b"a\n1\n", b"2\n"]
    assert reply.values == (Stored("a", map(reference_of, kept)),)
    monkeypatch.setattr(base_read, "_PARTS_MAX", 1)
    with pytest.raises(StepError, match="a: larger than 4 bytes"):
        await perform(tmp_path, read, {}, keep=keep)

    async def write(content: bytes) -> DocumentRef:
        (tmp_path / "a").write_bytes(b"a\n")
        return reference_of(content)

    monkeypatch.setattr(file_read, "PART_BYTES", 100)
    with pytest.raises(StepError, match="a: the file changed while it was being read"):
        await perform(tmp_path, read, {}, keep=write)


async def test_a_missing_or_oversized_file_fails_with_its_reason(tmp_path: Path) -> None:
    read = "{type: file.read, connection: i, path: a, format: text}"
    with pytest.raises(StepError) as raised:
        await perform(tmp_path, read, {})
    assert (raised.value.error_class, raised.value.error_code) == (
        ErrorClass.PERMANENT,
        "not_found",
    )
    (tmp_path / "a").write_text("x" * 100)
    with pytest.raises(StepError, match="file_bytes_max") as raised:
        await perform(tmp_path, read, {}, settings=", file_bytes_max: 50")
    assert raised.value.error_class is ErrorClass.LIMIT


@pytest.mark.parametrize(
    ("format_", "value", "content"),
    [
        ("json", {"b": 1, "a": [None]}, b'{"b":1,"a":[null]}'),
        ("json_lines", [{"a": 1}, {"a": 2}], b'{"a":1}\n{"a":2}\n'),
        ("csv", [{"a": "x,y", "b": None}, {"c": 1}], b'a,b,c\r\n"x,y",,\r\n,,1\r\n'),
        ("text", "Köln", "Köln".encode()),
        ("bytes", b"\x00", b"\x00"),
    ],
)
async def test_a_value_is_written_in_its_format(
    tmp_path: Path, format_: str, value: Any, content: bytes
) -> None:
    config = f"{{type: file.write, connection: o, path: a, format: {format_}, content: '${{v}}'}}"
    if isinstance(value, bytes):
        config = "{type: file.write, connection: o, path: a, format: bytes}"
        await perform(tmp_path, config, value)
    else:
        await perform(tmp_path, config, {"v": value})
    assert (tmp_path / "a").read_bytes() == content


@pytest.mark.parametrize(("format_", "value"), [("text", 1), ("bytes", "x"), ("csv", [1])])
async def test_a_value_that_the_format_cannot_hold_is_a_data_error(
    tmp_path: Path, format_: str, value: Any
) -> None:
    config = f"{{type: file.write, connection: o, path: a, format: {format_}}}"
    with pytest.raises(StepError, match="format") as raised:
        await perform(tmp_path, config, value)
    assert raised.value.error_class is ErrorClass.DATA


async def test_two_files_of_one_effect_key_keep_their_contents(tmp_path: Path) -> None:
    client: File = a_client("file", f"{{root: {tmp_path}}}")
    step = a_step(WRITE).component
    request = step.prepare(a_document({"name": "UA1"}), a_context())

    class Beside(Fence):
        """While the first one is about to get its name, the second one is written."""

        def __call__(self) -> None:
            other = temporary_name("order-7", "late/UA2.json")
            (tmp_path / "late" / other).write_bytes(b"another")

    await step.perform(client, request, a_call("order-7", fence=Beside()))
    assert (tmp_path / "late/UA1.json").read_bytes() == b'{"name":"UA1"}'


async def test_a_write_can_keep_an_existing_file(tmp_path: Path) -> None:
    config = (
        "{{type: file.write, connection: out, path: a.txt, format: auto, if_exists: {}}}".format
    )
    await perform(tmp_path, config("fail"), "é")
    await perform(tmp_path, config("append"), b"\xff")
    assert (await perform(tmp_path, config("rename"), [1])).values == ({"path": "a1.txt"},)
    with pytest.raises(StepError, match="already exists"):
        await perform(tmp_path, config("fail"), "other")
    contents = {name: (tmp_path / name).read_bytes() for name in files(tmp_path)}
    assert contents == {"a.txt": b"\xc3\xa9\xff", "a1.txt": b"[1]"}
    assert a_step(config("append")).effect is Effect.ONCE


@pytest.mark.parametrize("operation", ["read", "write", "list", "delete"])
async def test_a_root_below_a_file_fails_every_operation(tmp_path: Path, operation: str) -> None:
    (tmp_path / "file").touch()
    with pytest.raises(StepError):
        await perform(
            tmp_path / "file/root", f"{{type: file.{operation}, connection: i, path: a}}", {}
        )
