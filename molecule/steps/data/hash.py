"""The `data.hash` step: compute the digest of a string or bytes."""

import base64
import hashlib
from typing import Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.data_flow import CONVERTS
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.model.document import Document
from molecule.steps.data.content import FROM, emit_result
from molecule.steps.data.stored_content import chunks_of, written_content

_ALGORITHMS: Final = {"sha256": "sha256", "sha512": "sha512", "md5_checksum": "md5"}


@step(
    "data.hash",
    Spec(
        title="Hash",
        icon="hash",
        search_terms=("checksum", "sha", "md5"),
        summary="Compute the hash of a string or bytes.",
        fields={
            "as": Field.choice(
                "Hash algorithm. `md5_checksum` detects accidental corruption only, not tampering.",
                tuple(_ALGORITHMS),
                default="sha256",
            ),
            "encoding": Field.choice("Encoding of the hash.", ("hex", "base64"), default="hex"),
            "from": FROM,
        },
        errors="`data`: the input is not a string or bytes.",
        by_row=True,
        example=Example(
            config="{type: data.hash, from: text, output: {into: sum}}",
            given=({"text": "abc"},),
            gives=((None, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"),),
        ),
    ),
)
class DataHash(CoreCapabilities, standard=True):
    """Hashes content, with strings encoded as UTF-8.

    The hash is unkeyed, so it is not suitable for secrets.
    """

    data_flow = CONVERTS
    purpose = Purpose.CONVERT
    is_quick = True
    uses_parts = True

    def __init__(self, config: Config) -> None:
        self._algorithm = _ALGORITHMS[config.text("as")]
        self._hex = config.text("encoding") == "hex"
        self._from = config.texts("from")

    def process(self, document: Document, context: StepContext) -> Emit:
        """Emit the hash as a string."""
        hasher = hashlib.new(self._algorithm, usedforsecurity=False)
        for chunk in chunks_of(written_content(document, self._from), context):
            hasher.update(chunk)
        digest = hasher.digest()
        return emit_result(
            document, digest.hex() if self._hex else base64.b64encode(digest).decode()
        )
