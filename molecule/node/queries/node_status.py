"""Query this node's own certificates and diagnostics, which are not replicated."""

from collections.abc import Awaitable, Callable, Mapping

from molecule.model.operations.nodes import GET_CHECKUP, LIST_CERTIFICATES
from molecule.node.operation_handlers import View, handles_read


class LocalNodeQueries:
    """Reads the status that only the responding node knows."""

    def __init__(
        self, *, certificates: Callable[[], View], diagnostics: Callable[[], Awaitable[View]]
    ) -> None:
        self._certificates = certificates
        self._diagnostics = diagnostics

    @handles_read(LIST_CERTIFICATES)
    async def _list_certificates(self, _name: str, _query: Mapping[str, str]) -> View:
        return self._certificates()

    @handles_read(GET_CHECKUP)
    async def _checkup(self, _name: str, _query: Mapping[str, str]) -> View:
        return await self._diagnostics()
