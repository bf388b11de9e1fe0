"""Generate commands for dead letters that hold a key, other ones and unknown ones."""

from collections.abc import Callable
from typing import Any

from molecule.cluster.state.cluster_state import ClusterState
from molecule.wire.v1 import commands_pb2 as wire
from tests.properties.model_records import KEEPS
from tests.properties.setup_commands import ENVIRONMENT

Writer = Callable[[ClusterState, int, int, int, int], dict[str, Any]]


def ref(state: ClusterState, a: int, b: int, c: int) -> wire.LetterRef:
    """Pick a dead letter. The state does not track open ones, so any reference may be valid."""
    held = sorted(state.key_holds.items())
    key, hold = held[a % len(held)] if held else (None, None)
    return wire.LetterRef(
        id=f"{1 + (state.index - b) // 2}.{c % 2}",
        execution=hold.execution if hold is not None else f"e{b}",
        environment=ENVIRONMENT,
        process=KEEPS,
        concurrency_key=key.key if key is not None else "x",
        seen_index=state.index - 2 * (b % 4),
    )


def writers(submit: Writer) -> tuple[Writer, Writer]:
    """Return generators that discard or redrive a dead letter, mostly with its key."""

    def discard(state: ClusterState, a: int, b: int, c: int, _d: int) -> dict[str, Any]:
        return {"discard_letter": wire.DiscardLetter(letter=ref(state, a, b, c))}

    def redrive(state: ClusterState, a: int, b: int, c: int, d: int) -> dict[str, Any]:
        result = submit(state, a, b, c, d)["submit_execution"]
        result.redrive.letter.CopyFrom(ref(state, a, b, c))
        result.begins_at = "tell"
        if b % 4:
            result.process = KEEPS
            result.concurrency_key = result.redrive.letter.concurrency_key
        return {"submit_execution": result}

    return discard, redrive
