"""Let the `data.*` steps work on content that is stored in parts.

A step streams the parts if its algorithm allows that. Otherwise it loads them, up to a limit.
Either way, a large result is stored in parts again.
"""

import asyncio
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import wraps
from typing import Final

from molecule.component.contract import CallContext, Emit, PartStore, StepContext
from molecule.expression.expression import data_error
from molecule.formats.reading import MEMORY_LIMIT
from molecule.formats.writers.file_sink import FileSink
from molecule.formats.xml.declarations import with_xml_encoding
from molecule.model.document import Document, DocumentRef, Stored
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.steps.data.content import emit_result, input_bytes, input_value

_COPIES: Final = 8
"""How many times its input's size a step may need in memory."""
type _Process[Step] = Callable[[Step, Document, StepContext], Emit]


def input_content(document: Document, names: tuple[str, ...]) -> bytes | Stored:
    """Return what `input_bytes` does, or the document's stored content."""
    if isinstance(document.value, Stored) and not names:
        return document.value
    return input_bytes(document, names)


def written_content(document: Document, names: tuple[str, ...]) -> bytes | Stored:
    """Like `input_content`, but a string gives the bytes that a step writes or sends for it."""
    content = input_content(document, names)
    if isinstance(content, bytes) and isinstance(value := input_value(document, names), str):
        return content if (text := with_xml_encoding(value)) is value else text.encode()
    return content


def size_of(content: bytes | Stored) -> int:
    return content.size_bytes if isinstance(content, Stored) else len(content)


def chunks_of(content: bytes | Stored, context: StepContext) -> Iterator[bytes]:
    """Return the content in pieces that fit in memory."""
    if isinstance(content, Stored):
        return map(_parts(context).fetch, content.parts)
    return iter((content,))


def gathered(
    chunks: Iterable[bytes], source: bytes | Stored, context: StepContext
) -> bytes | Stored:
    """Join the result for `source`. If the source is stored in parts, so is a large result."""
    if isinstance(source, Stored):
        return stored_if_large(chunks, source.name, context)
    return b"".join(chunks)


def stored_if_large(chunks: Iterable[bytes], name: str, context: StepContext) -> bytes | Stored:
    sink = FileSink(lambda part: _parts(context).keep(part))
    for chunk in chunks:
        sink.write(chunk)
    return sink.finish(name)


def loads_stored[Step](process: _Process[Step]) -> _Process[Step]:
    """Decorate the `process` method of a step that needs its whole input in memory."""

    @wraps(process)
    def with_loaded(step: Step, document: Document, context: StepContext) -> Emit:
        source = document.value
        if not isinstance(source, Stored):
            return process(step, document, context)
        _require_memory(source)
        loaded = replace(document, value=b"".join(chunks_of(source, context)))
        output = process(step, loaded, context).document
        if output is loaded:
            return Emit(None, document)
        return emit_result(document, _result(output.value, source, _parts(context).keep))

    return with_loaded


async def load(content: bytes | Stored, call: CallContext) -> bytes:
    """Return the whole content, for an operation that cannot stream it."""
    if not isinstance(content, Stored):
        return content
    _require_memory(content)
    if call.fetch is None:
        raise _needs_cluster()
    return b"".join([await call.fetch(part) for part in content.parts])


async def unload(
    result: str | bytes, source: bytes | Stored, call: CallContext
) -> str | bytes | Stored:
    """Return an operation's result for `source`, as `gathered` does for a step."""
    if not isinstance(source, Stored):
        return result
    loop = asyncio.get_running_loop()

    async def upload(part: bytes) -> DocumentRef:
        if call.keep is None:
            raise _needs_cluster()
        return await call.keep(part)

    def keep(part: bytes) -> DocumentRef:
        return asyncio.run_coroutine_threadsafe(upload(part), loop).result(call.timeout_s)

    return await asyncio.to_thread(_result, result, source, keep)


def _result(
    result: str | bytes, source: Stored, keep: Callable[[bytes], DocumentRef]
) -> str | bytes | Stored:
    sink = FileSink(keep)
    sink.write(result.encode() if isinstance(result, str) else result)
    content = sink.finish(source.name)
    return content if isinstance(content, Stored) else result


def _require_memory(content: Stored) -> None:
    if content.size_bytes > (bytes_max := MEMORY_LIMIT.bytes_max // _COPIES):
        raise StepError(
            f"{content.name} has {content.size_bytes:,} bytes, but this step needs its input in "
            f"memory, where {bytes_max:,} fit (worker_memory_bytes_max); compress it first, or "
            "make smaller files with `size` on `combine`",
            error_class=ErrorClass.LIMIT,
            field="from",
        )


def _parts(context: StepContext) -> PartStore:
    if context.parts is None:
        raise _needs_cluster()
    return context.parts


def _needs_cluster() -> StepError:
    return data_error("content of this size is stored in parts, which only a cluster can do")
