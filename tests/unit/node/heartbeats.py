"""A builder for agent heartbeats."""

from molecule.wire.v1 import peer_pb2 as p

ORDERS = ("test", "orders")


def make_heartbeat(
    number: int = 1,
    *,
    life: str = "1",
    held: dict[str, int] | None = None,
    incarnation: int = 0,
    heard: int | None = None,
) -> p.Heartbeat:
    """Return a heartbeat that reports the executions in `held` with their fencing tokens."""
    return p.Heartbeat(
        number=number,
        life=life,
        incarnation=incarnation,
        heard=heard,
        held=[
            p.Heartbeat.Held(execution=execution, token=token)
            for execution, token in (held or {}).items()
        ],
    )
