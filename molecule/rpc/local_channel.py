"""Connect the gateway, workers and supervisor to the local node process.

This is separate from `peer_channels.py` to avoid importing the large certificate library.
"""

from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any, Final, Self

import grpc

from molecule.config import Limits
from molecule.rpc import grpc_options

SECRET_KEY: Final = "molecule-secret"  # noqa: S105  # a metadata key
ROLE_KEY: Final = "molecule-role"
NAME_KEY: Final = "molecule-name"


def local_channel(path: Path, *, secret: str, role: str, name: str, limits: Limits) -> Any:
    """Open a channel to the local node process. The supervisor provides `path` and `secret`."""
    settings = grpc_options.channel_options(grpc_options.local_socket_limits(limits))
    # Otherwise the escaped path becomes the HTTP/2 authority, which gRPC rejects.
    settings.append(("grpc.default_authority", "localhost"))
    channel = grpc.aio.insecure_channel(f"unix:{path}", options=settings)
    return _MetadataChannel(channel, ((SECRET_KEY, secret), (ROLE_KEY, role), (NAME_KEY, name)))


class _MetadataChannel(grpc.aio.Channel):  # type: ignore[misc]  # untyped library
    """Adds fixed metadata to every call. An interceptor would cost one task per call."""

    def __init__(self, channel: Any, metadata: Sequence[tuple[str, str]]) -> None:
        self._channel = channel
        self._metadata = tuple(metadata)

    def unary_unary(self, *args: Any, **kwargs: Any) -> Callable[..., Any]:
        return partial(self._channel.unary_unary(*args, **kwargs), metadata=self._metadata)

    def unary_stream(self, *args: Any, **kwargs: Any) -> Callable[..., Any]:
        return partial(self._channel.unary_stream(*args, **kwargs), metadata=self._metadata)

    def stream_unary(self, *args: Any, **kwargs: Any) -> Callable[..., Any]:
        return partial(self._channel.stream_unary(*args, **kwargs), metadata=self._metadata)

    def stream_stream(self, *args: Any, **kwargs: Any) -> Callable[..., Any]:
        return partial(self._channel.stream_stream(*args, **kwargs), metadata=self._metadata)

    async def close(self, grace: float | None = None) -> None:
        await self._channel.close(grace)

    def get_state(self, try_to_connect: bool = False) -> Any:  # noqa: FBT001, FBT002
        return self._channel.get_state(try_to_connect)

    async def wait_for_state_change(self, last_observed_state: Any) -> None:
        await self._channel.wait_for_state_change(last_observed_state)

    async def channel_ready(self) -> None:
        await self._channel.channel_ready()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._channel.close()
