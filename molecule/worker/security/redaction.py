"""Remove secrets, in plain or encoded form, from everything that this worker reports.

Third-party code often includes its input in error messages.

Invariant: all human-readable text that leaves the worker has passed through the redactor.
"""

import asyncio
import base64
import json
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace
from typing import Any, Final, TextIO
from urllib.parse import quote, quote_plus

from molecule.component.contract import Reply
from molecule.engine.protocol.failures import Failure, decode_response, encode_response
from molecule.engine.protocol.instructions import FailedDocument, StepNote
from molecule.model.document import Document

_SHORTEST: Final = 6
"""Shorter values are not redacted, because they occur inside common words."""
_SHORTEST_LINE: Final = 16
"""The minimum length at which one line of a multi-line value, such as a key, is redacted alone."""
_SHORTEST_TRUNCATED: Final = 8
"""The minimum length at which a secret's prefix is redacted at the end of truncated text."""
_SECRETS_MAX: Final = 10_000
_ROTATING_KEPT: Final = 3
_PREFIX_SEARCH_MAX: Final = 100
"""Up to this many prefixes are searched for individually, which is faster for long text without
any.
"""
_ANY_BYTES: Final = "surrogateescape"
_LONG: Final = 100_000
_GENERIC_MARKER: Final = "[credential]"


class Redactor:
    """Redacts every secret that this process has resolved."""

    def __init__(self) -> None:
        self._replacements: dict[str, str] = {}
        """Maps each form of a secret to its replacement."""
        self._by_prefix: dict[str, list[str]] = {}
        """Maps a prefix to the forms that start with it, longest first. A single regular expression
        would take seconds to compile if the secrets are keys.
        """
        self._rotating: dict[Hashable, list[str]] = {}

    def learn_rotating(self, series: Hashable, name: str, value: str) -> None:
        """Like `learn`, but keep only the latest few values of `series`.

        Otherwise, tokens that change every few minutes would evict the long-lived secrets.
        """
        values = self._rotating.setdefault(series, [])
        if value in values:
            return
        values.append(value)
        if len(values) > _ROTATING_KEPT:
            for form in _forms(values.pop(0).strip()):
                self._replacements.pop(form, None)
        self.learn(name, value)

    def learn(self, name: str, value: str) -> None:
        """Redact `value` from now on, replacing it with a marker that contains `name`."""
        if value.strip() in self._replacements:
            return
        marker = f"[credential {name}]"
        lines = [line.strip() for line in value.splitlines()]
        parts = [line for line in lines if len(line) >= _SHORTEST_LINE] if len(lines) > 1 else []
        whole = value.strip()
        forms = dict.fromkeys(_forms(whole), marker) if len(whole) >= _SHORTEST else {}
        # Use few forms per line, because the many lines of a key would otherwise evict other
        # secrets.
        forms |= {form: marker for part in parts for form in _forms_of_line(part)}
        if not forms:
            return
        self._replacements.update(forms)
        while len(self._replacements) > _SECRETS_MAX:
            del self._replacements[next(iter(self._replacements))]
        by_prefix: dict[str, list[str]] = {}
        for form in sorted(self._replacements, key=len, reverse=True):
            by_prefix.setdefault(form[:_SHORTEST], []).append(form)
        # Replace the index atomically, because another thread may be scanning with it.
        self._by_prefix = by_prefix

    def text(self, text: str) -> str:
        """Return `text` without secrets, including one that was truncated at its end."""
        return self._redact(text, may_be_cut=True)

    def _redact(self, text: str, *, may_be_cut: bool = False) -> str:
        by_prefix = self._by_prefix
        if len(by_prefix) <= _PREFIX_SEARCH_MAX and not any(prefix in text for prefix in by_prefix):
            return text
        pieces: list[str] = []
        at = done = 0
        while at <= len(text) - _SHORTEST:
            for form in by_prefix.get(text[at : at + _SHORTEST], ()):
                is_cut = may_be_cut and _SHORTEST_TRUNCATED <= len(text) - at < len(form)
                if text.startswith(form, at) or (is_cut and form.startswith(text[at:])):
                    pieces += text[done:at], self._replacements.get(form, _GENERIC_MARKER)
                    done = at = at + len(form)
                    break
            else:
                at += 1
        return "".join((*pieces, text[done:])) if pieces else text

    def failure(self, failure: Failure) -> Failure:
        """Return the failure with its message and response redacted."""
        if not self._replacements:
            return failure
        if failure.response:
            response = self._value(decode_response(failure.response))
            if isinstance(response.get("body"), str) and response.get("truncated"):
                response["body"] = self.text(response["body"])
            failure = replace(failure, response=encode_response(response))
        return replace(failure, message=self.text(failure.message))

    def reply(self, reply: Reply) -> Reply:
        """Return the reply with its values redacted."""
        if not self._replacements:
            return reply
        return replace(reply, values=tuple(self._value(value) for value in reply.values))

    def notes(self, notes: Sequence[StepNote]) -> Sequence[StepNote]:
        """Return the timeline entries with their errors and details redacted."""
        if not self._replacements:
            return notes
        return [
            replace(note, error=self.text(note.error), detail=self.text(note.detail))
            for note in notes
        ]

    def dead_letters(self, failed: Sequence[FailedDocument]) -> Sequence[FailedDocument]:
        """Return redacted dead letters, which users without access to the secret may read."""
        if not self._replacements:
            return failed
        return [
            replace(one, document=self._document(one.document), failure=self.failure(one.failure))
            for one in failed
        ]

    async def notes_async(self, notes: Sequence[StepNote]) -> Sequence[StepNote]:
        """Redact timeline entries, in a thread if they are long enough to endanger the lease."""
        if not self._replacements or sum(len(one.error) + len(one.detail) for one in notes) < _LONG:
            return self.notes(notes)
        return await asyncio.to_thread(self.notes, notes)

    async def dead_letters_async(
        self, failed: Sequence[FailedDocument]
    ) -> Sequence[FailedDocument]:
        """Redact dead letters in a thread, because a document may be very large."""
        return (
            await asyncio.to_thread(self.dead_letters, failed)
            if failed and self._replacements
            else failed
        )

    def documents(self, documents: Sequence[Document]) -> Sequence[Document]:
        """Return the documents with their values and properties redacted."""
        return [self._document(one) for one in documents] if self._replacements else documents

    def _document(self, document: Document) -> Document:
        return replace(
            document,
            value=self._value(document.value),
            properties=self._value(document.properties),
        )

    def _value(self, value: Any) -> Any:
        match value:
            case str():
                redacted = self._redact(value)
                return value if redacted == value else redacted  # A long number keeps its type.
            case bytes():
                return self._redact(value.decode(errors=_ANY_BYTES)).encode(errors=_ANY_BYTES)
            case dict():
                return {self._value(key): self._value(item) for key, item in value.items()}
            case list():
                return [self._value(item) for item in value]
            case _:
                return value


class RedactedStream:
    """A text stream, such as stderr, that redacts secrets from everything written to it."""

    def __init__(self, stream: TextIO, redactor: Redactor) -> None:
        self._stream = stream
        self._redactor = redactor

    def write(self, text: str) -> int:
        """Write the redacted text, and return the length of the original."""
        self._stream.write(self._redactor.text(text))
        return len(text)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)


def _forms(value: str) -> Iterator[str]:
    """Yield the value in plain, escaped, URL-encoded, hex and base64 form."""
    raw = value.encode()
    yield value
    for is_ascii in (True, False):
        escaped = json.dumps(value, ensure_ascii=is_ascii)[1:-1]
        yield escaped
        # An error that quotes JSON is escaped again in the JSON log line.
        yield json.dumps(escaped, ensure_ascii=is_ascii)[1:-1]
    yield repr(value)[1:-1]
    yield quote(value, safe="")
    yield quote_plus(value)
    yield raw.hex()
    yield raw.hex().upper()
    yield from (form for form in _in_base64(raw) if len(form) >= _SHORTEST)


def _forms_of_line(line: str) -> Iterator[str]:
    """Yield the line in plain and URL-encoded form."""
    yield line
    yield quote(line, safe="")
    yield quote_plus(line)


def _in_base64(raw: bytes) -> Iterator[str]:
    """Yield the value's base64 forms at any offset in longer text, such as `user:password`."""
    for before in range(3):
        text = base64.b64encode(bytes(before) + raw).decode()
        # Omit the characters that share bits with the unknown surrounding bytes.
        begin = (0, 2, 3)[before]
        end = len(text) - (0, 3, 2)[(before + len(raw)) % 3]
        yield text[begin:end]
        yield text[begin:end].replace("+", "-").replace("/", "_")
