"""Molecule: a clustered integration runtime. Start reading at `docs/internals/architecture.md`."""

__version__ = "0.9.0.dev0"

TYPE_CHECKING = False  # Type checkers treat this name as true, and `typing` is slow to import.
if TYPE_CHECKING:
    from molecule.client.clients import AsyncClient, Client
    from molecule.client.errors import ClientError

__all__ = ["AsyncClient", "Client", "ClientError", "__version__"]

if not TYPE_CHECKING:

    def __getattr__(name: str) -> object:
        """Import the client on first use, because every process of a node imports this package."""
        if name not in __all__:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from molecule.client import clients, errors

        return getattr(errors if name == "ClientError" else clients, name)
