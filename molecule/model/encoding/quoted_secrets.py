"""Read the secrets that targets quoted to an execution, to redact what is shown of its data.

A checkpoint's position and the header of a part's input or result list them, because later steps
need that data unchanged.
"""

from collections.abc import Mapping
from typing import Any, Final

from molecule.model.codec import lossless_json, payload
from molecule.model.encoding.secret_matcher import SecretMatcher

FIELD: Final = "quoted_secrets"
"""Pairs of a secret's text and the name of its credential."""
_ENCODED_FIELD: Final = f'"{FIELD}"'.encode()


def of_position(position: bytes) -> SecretMatcher | None:
    """Return a matcher for the secrets that a position lists, or None if it lists none."""
    return _matcher(lossless_json.loads_stored(position)) if _ENCODED_FIELD in position else None


def redact_part(content: bytes) -> bytes:
    """Return the encoded input or result of a part without the secrets that its header lists."""
    if _ENCODED_FIELD not in content:
        return content
    documents = payload.decode_documents(content)
    matcher = _matcher(documents[0].value)
    return payload.encode_documents(
        [one.with_value(matcher.value(one.value), one.types) for one in documents]
    )


def _matcher(tree: Mapping[str, Any]) -> SecretMatcher:
    return SecretMatcher.of_quotes(tree.get(FIELD, ()))
