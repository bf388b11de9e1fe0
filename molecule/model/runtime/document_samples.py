"""Take bounded samples of documents, to show what an execution received and its steps output.

A sample is a JSON object with `documents`, `total` and `truncated`. Copying into it stops at its
size limit, however large the documents are.
"""

import json
import re
from collections.abc import Iterable
from itertools import islice
from typing import Any, Final

from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.types.typed_values import TypedString

DOCUMENTS_MAX: Final = 10
INPUT_SIZE_MAX: Final = 256 * 1024
"""The approximate size of a sample of an execution's input, in characters."""
OUTPUT_SIZE_MAX: Final = 16 * 1024
HOW_TO_RECORD: Final = (
    "This step's output was not recorded. To record a sample of each finished step in future "
    "executions, turn on recording on the environment's page in the console, or add "
    "`record_documents: on` to the environment's file and apply it."
)
_NEXT_DOCUMENT: Final = re.compile(r"\s*[\[,]\s*(?=\{)")


def slot(step: str) -> str:
    """Return the name under which an execution stores the sample of a step."""
    return f"sample/{step}"


def of_input(content: bytes) -> bytes:
    """Return the sample of an execution's encoded input documents.

    The documents are scanned one at a time, so that other threads run in between.
    """
    text, decoder = content.decode(), json.JSONDecoder(parse_int=str, parse_float=str)
    total, end, sample_end = 0, 0, 1
    while start := _NEXT_DOCUMENT.match(text, end):
        entry, end = decoder.raw_decode(text, start.end())
        match entry:
            case {"value": {"$bytes": {"batch": {"count": str(count)}}, **others}} if not others:
                total += int(count)
            case _:
                total += 1
                if total <= DOCUMENTS_MAX:
                    sample_end = end
    documents = payload.decode_documents(f"{text[:sample_end]}]".encode())
    return take(documents, total=total, size_max=INPUT_SIZE_MAX)


def take(documents: Iterable[Document], *, total: int, size_max: int) -> bytes:
    """Return the encoded sample of the first documents. Only the first may be shortened."""
    budget = _Budget(size_max)
    sampled: list[dict[str, Any]] = []
    is_truncated = False
    for document in islice(documents, DOCUMENTS_MAX):
        copy = {
            "id": document.id,
            "media_type": document.media_type,
            "value": budget.copy(document.summarized().value),
            "properties": budget.copy(document.properties),
        }
        if budget.has_cut and sampled:
            break
        sampled.append(copy)
        is_truncated = budget.has_cut
    sample = {"documents": sampled, "total": total, "truncated": is_truncated}
    return payload.encode_value(sample, in_order=True)


class _Budget:
    """Copies values until their combined size reaches a limit."""

    def __init__(self, size: int) -> None:
        self._left = size
        self.has_cut = False

    def copy(self, value: Any) -> Any:
        self._left -= 8  # About the size of a number, or of the punctuation around a value.
        if isinstance(value, dict):
            return {self.copy(name): self.copy(value[name]) for name in self._while_left(value)}
        if isinstance(value, list | tuple):
            return [self.copy(item) for item in self._while_left(value)]
        if type(value) in (str, TypedString, bytes):
            kept = value[: max(self._left, 64)]
            self._left -= len(kept)
            self.has_cut |= len(kept) < len(value)
            return kept
        return value

    def _while_left(self, items: Iterable[Any]) -> Iterable[Any]:
        for item in items:
            if self._left <= 0:
                self.has_cut = True
                return
            yield item
