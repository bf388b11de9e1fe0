"""Serve the file of an execution's rejected rows."""

import asyncio
import re
from collections.abc import Iterator
from typing import Final

from fastapi import APIRouter, Request
from starlette.responses import Response, StreamingResponse

from molecule.api.http import query_parameters
from molecule.api.http.api_context import ApiContext
from molecule.api.http.declared_routes import serves
from molecule.api.http.openapi import file_response_docs
from molecule.api.http.query_parameters import parameter_docs
from molecule.api.routes.execution.executions import ExecutionName
from molecule.model.codec import lossless_json
from molecule.model.errors import InvalidInput
from molecule.model.hybrid import policy_refusals
from molecule.model.operations.dead_letters import LIST_REJECTED_ROWS
from molecule.model.operations.declaration.parameters import Parameter

_FORMAT: Final = (Parameter("format", "`csv` (default) or `jsonl` for JSON Lines."),)
_MEDIA_TYPES: Final = {"csv": "text/csv", "jsonl": "application/x-ndjson"}


def router(api: ApiContext) -> APIRouter:
    """Build the router for loads."""
    routes = APIRouter(tags=["executions"])

    @serves(
        routes,
        LIST_REJECTED_ROWS,
        **file_response_docs("The rejected rows, in source order.", _MEDIA_TYPES.values()),
        openapi_extra=parameter_docs(_FORMAT),
    )
    async def rejected_rows(request: Request, execution: ExecutionName) -> Response:
        """Download all dead letters of an execution as one file. Needs `payload.read`.

        `record_number` is the position of the row in its source list, from 1. A header or a line
        break within a field makes it differ from the line number.
        """
        form = query_parameters.validate(request, _FORMAT, limits=api.limits).get("format", "csv")
        if form not in _MEDIA_TYPES:
            raise InvalidInput(f"format must be csv or jsonl, not {form!r}")
        content = await _read_file(api, request, execution, form)
        name = re.sub(r"[^\w-]", "_", execution, flags=re.ASCII)
        headers = {
            "content-disposition": f'attachment; filename="rejected-{name}.{form}"',
            "cache-control": "no-store",
        }
        return StreamingResponse(content, headers=headers, media_type=_MEDIA_TYPES[form])

    return routes


async def _read_file(
    api: ApiContext, request: Request, execution: str, form: str
) -> Iterator[bytes]:
    # Importing the CSV writer would slow down the start of every gateway.
    from molecule.api.http.rejected_rows_file import RejectedRowsFile

    file = RejectedRowsFile()
    query: dict[str, str] = {}
    while True:
        reply = await api.fetch(
            request, LIST_REJECTED_ROWS, name=execution, query=query, fresh=True
        )
        page = lossless_json.loads_stored(reply.json)
        if "payloads" in page.get("withheld", ()):
            raise policy_refusals.not_shared("downloading rejected rows", "payloads")
        await asyncio.to_thread(file.add, page["items"])
        if not page["next"]:
            return file.csv() if form == "csv" else file.json_lines()
        query = {"cursor": page["next"]}
