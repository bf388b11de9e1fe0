"""Each example in the formats reference parses to the values shown and round-trips."""

import json
import re
from typing import Any

import pytest

from molecule.config import Limits
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import load
from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import FORMATS, ReadOptions, Record
from molecule.formats.writing import write
from tests.components.builders import a_context, a_document, a_step
from tests.tidy.source import ROOT

PAGE = (ROOT / "docs/reference/formats.md").read_text(encoding="utf-8")
BINARY = {"excel", "parquet"}
"""Binary formats, for which the page shows only settings and values."""
OWN_PAGE = {"avro", "protobuf"}
BLOCKS = re.compile(r"```(\w+)\n(.*?)```", re.DOTALL)


def examples() -> list[tuple[str, str, str]]:
    """Return each run of three blocks: settings, content and values."""
    blocks = BLOCKS.findall(PAGE)
    return [
        (text, blocks[at + 1][1], blocks[at + 2][1])
        for at, (language, text) in enumerate(blocks)
        if language == "yaml" and text.startswith("format:") and blocks[at + 1][0] != "json"
    ]


def binary_examples() -> list[tuple[str, str]]:
    """Return each run of two blocks: settings and values."""
    blocks = BLOCKS.findall(PAGE)
    return [
        (text, blocks[at + 1][1])
        for at, (_, text) in enumerate(blocks)
        if text.startswith("format:") and blocks[at + 1][0] == "json"
    ]


def settings(text: str) -> dict[str, Any]:
    findings = Findings("formats.md", limit=9)
    root = load(text.encode(), findings, Limits())
    assert root is not None, findings.errors
    plain: dict[str, Any] = root.plain()
    return plain


@pytest.mark.parametrize(("given", "content", "values"), examples())
def test_a_text_example_round_trips(given: str, content: str, values: str) -> None:
    fields = settings(given)
    format_ = fields["format"]
    layout = read_layout(format_, fields.get("layout"))
    found = list(read([content.encode()], ReadOptions(format_, layout=layout)))
    shown = json.loads(values)
    assert [record.value for record in found if isinstance(record, Record)] == shown
    assert len(found) == len(shown)
    written = write(shown, format_, layout=layout).decode()
    assert written.replace("\r\n", "\n") == content


@pytest.mark.parametrize(("given", "values"), binary_examples())
def test_a_binary_example_round_trips(given: str, values: str) -> None:
    fields = settings(given)
    layout = read_layout(fields["format"], fields.get("layout"))
    shown = json.loads(values)
    content = write(shown, fields["format"], layout=layout)
    found = read([content], ReadOptions(fields["format"], layout=layout))
    assert [record.value for record in found if isinstance(record, Record)] == shown


def test_the_mapping_of_a_message_gives_what_it_shows() -> None:
    blocks = [text for _, text in BLOCKS.findall(PAGE)]
    (at,) = [at for at, text in enumerate(blocks) if text.startswith("type: map")]
    given = json.loads(blocks[at - 1])[0]
    emitted = a_step(blocks[at]).component.process(a_document(given), a_context())
    assert emitted.document.value == json.loads(blocks[at + 1])


def test_each_format_is_on_the_page_and_those_with_settings_have_an_example() -> None:
    assert [name for name in FORMATS if f"`{name}`" not in PAGE] == []
    shown = {settings(given)["format"] for given, _, _ in examples()}
    assert shown == set(FORMATS) - {"json", "json_lines", "text", "bytes"} - BINARY - OWN_PAGE
    assert {settings(given)["format"] for given, _ in binary_examples()} == BINARY
