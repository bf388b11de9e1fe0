"""Let a reader examine its whole input before it continues, even if that can be read only once."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from molecule.formats.layouts import Layout
from molecule.formats.records import ReadOptions, ReadReport, ReadResult
from molecule.support.scratch_files import ScratchCopy

_CHUNK_BYTES: Final = 256 * 1024


class InputRereader:
    """Provides an input several times. Without `options.reopen`, it keeps a copy until released."""

    def __init__(
        self,
        chunks: Iterable[bytes],
        options: ReadOptions,
        read: Callable[[Iterable[bytes], ReadOptions], Iterator[ReadResult]],
    ) -> None:
        self._options, self._read = options, read
        self._reopen = options.reopen or (chunks.__iter__ if isinstance(chunks, Sequence) else None)
        self._source = iter(chunks)
        self._copy = ScratchCopy()
        self._is_released = self._reopen is not None

    def chunks(self) -> Iterator[bytes]:
        """Yield the input for the first reader."""
        return self._source if self._reopen else self._copied()

    def again(self) -> Iterator[bytes]:
        """Yield the input from its start, without moving the first reader."""
        for chunk in self._reopen() if self._reopen else self._copied():
            self._options.on_progress()
            yield chunk

    def records(self, layout: Layout) -> Iterator[ReadResult]:
        """Read all records with another layout, and without the schema."""
        options = replace(
            self._options,
            layout=layout,
            schema=None,
            report=ReadReport(),
            in_blocks=True,
            refuses_early=False,
            reopen=self.again,
        )
        return self._read(self.again(), options)

    def release(self) -> None:
        """Stop copying the input, because it will not be read again."""
        self._is_released = True

    def close(self) -> None:
        """Delete the copy."""
        self._copy.close()

    def _copied(self) -> Iterator[bytes]:
        offset = 0
        while True:
            if offset < self._copy.size:
                chunk = self._copy.read(offset, _CHUNK_BYTES)
            elif self._is_released:
                self.close()
                yield from self._source
                return
            elif (new := next(self._source, None)) is not None:
                self._copy.append(chunk := new)
            else:
                return
            offset += len(chunk)
            yield chunk
