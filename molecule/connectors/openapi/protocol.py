"""Register OpenAPI as a protocol of imported connectors."""

import re
from typing import Final

from molecule.component.config import Config
from molecule.component.contract import Operation
from molecule.component.imported_api import Api, ApiOperation, Description, ImportResult, Proposal
from molecule.component.registry import api_protocol
from molecule.component.spec import Spec
from molecule.connectors.openapi import importer, proposals
from molecule.connectors.openapi import operation as steps
from molecule.connectors.openapi.documents import decode
from molecule.model.effect import Effect

_VERSION_FIELD: Final = re.compile(r"""(?:openapi|swagger)["']?\s{0,20}:\s{0,20}["']?[0-9]""")


@api_protocol("openapi")
class OpenApi:
    """OpenAPI 2.0, 3.0 and 3.1, in JSON or YAML."""

    connector = "http"

    def detects(self, content: bytes) -> bool:
        """Look for the version field, which may be anywhere if the keys are sorted."""
        text = decode(content, "replace")
        return not text.lstrip().startswith("<") and _VERSION_FIELD.search(text) is not None

    def read(self, description: Description) -> ImportResult:
        """Translate a description."""
        return importer.read(description)

    def propose(self, name: str, api: Api, operation: ApiOperation) -> Proposal:
        """Guess an operation's paging, and whether it only reads."""
        return proposals.of(name, api, operation)

    def spec(self, api: Api, operation: ApiOperation) -> Spec:
        """Return the step's options. Only a GET or POST that reads can be paginated."""
        del api
        reads = operation.effect is Effect.PURE
        spec = steps.spec(
            may_paginate=reads and operation.binding["method"] in ("GET", "POST"),
            shadowed=frozenset(operation.inputs.keys() & steps.YIELDING_OPTIONS.keys()),
        )
        return steps.with_paging(spec, operation.binding.get("paging"))

    def build(self, api: Api, operation: ApiOperation, config: Config) -> Operation:
        """Create the step."""
        return steps.build(api, operation, config)
