"""Read the request of an in-doubt effect, so that an operator can look it up in the target."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Final

from molecule.model.codec import lossless_json, payload
from molecule.model.encoding import quoted_secrets
from molecule.model.errors import InvalidInput
from molecule.model.naming.ids import Digest, EffectKey
from molecule.model.operations.executions import GET_IN_DOUBT_REQUEST
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.operation_handlers import View, handles_read
from molecule.storage.state_store import StateStore

SHOWN_BYTES_MAX: Final = 4_000_000
"""The largest payload that is returned. Parsing a larger one would block the event loop."""


class InDoubtRequestQueries:
    """Reads recorded requests from checkpoints and from the document store."""

    def __init__(
        self,
        *,
        store: StateStore,
        payloads: PayloadStore,
        execution: Callable[[str, Mapping[str, str]], Awaitable[View]],
    ) -> None:
        self._store, self._payloads, self._execution = store, payloads, execution

    @handles_read(GET_IN_DOUBT_REQUEST)
    async def _request(self, name: str, query: Mapping[str, str]) -> View:
        if not (key := query.get("effect", "")):
            raise InvalidInput(
                "effect is required: use an `effect_key` of `doubts`", field="effect"
            )
        doubts = (await self._execution(name, {}))["doubts"]
        doubt = next((doubt for doubt in doubts if doubt["effect_key"] == key), None)
        if doubt is None:
            return {"outcome": "not_stored", "sent": None}
        row = await self._store.payload(name, "position")
        checkpoint = await self._payloads.read_row(row) if row else b""
        content = await self._request_content(checkpoint, doubt)
        if not content or len(content) > SHOWN_BYTES_MAX:
            return {"outcome": "too_large" if content else "not_stored", "sent": None}
        return {"outcome": "found", "sent": await asyncio.to_thread(_body, content, checkpoint)}

    async def _request_content(self, checkpoint: bytes, doubt: Mapping[str, Any]) -> bytes:
        """Return an encoded request. A small one is stored only in the execution's checkpoint."""
        if doubt["request_digest"]:
            return await self._payloads.get(Digest(doubt["request_digest"]))
        return await asyncio.to_thread(_request_in, checkpoint, EffectKey(doubt["effect_key"]))


def _body(request: bytes, checkpoint: bytes) -> Any:
    if (matcher := quoted_secrets.of_position(checkpoint)) is not None:
        request = payload.encode_value(matcher.value(payload.decode_value(request)), in_order=True)
    return lossless_json.loads_stored(request)["body"]


def _request_in(checkpoint: bytes, effect: EffectKey) -> bytes:
    # Importing the engine would slow every start of the node process.
    from molecule.engine.checkpoints import effect_codec, positions

    requests = positions.requests(checkpoint, {}) if checkpoint else {}
    return effect_codec.encode_request(requests.get(effect))
