"""Add to the frames of a checkpoint the facts that earlier releases did not store."""

from collections.abc import Callable, Iterator
from typing import Any

from molecule.model.effect import ErrorClass


def upgrade_frames(roots: list[Any], count: Callable[[list[Any]], int]) -> None:
    """Complete the parsed frames in place. `count` returns the length of an encoded list."""
    for frame in _frames(roots):
        if "streamed" in frame:
            frame.setdefault("counts", [0, frame["told"]])
        elif "batched" in frame:
            _upgrade_pure_step(frame, count)
        elif _was_not_answered(frame):
            # Release 0.1.0 recorded nothing else about whether the request may have happened.
            frame["unsure"] = True


def _was_not_answered(frame: dict[str, Any]) -> bool:
    failed = frame.get("failed") if frame.get("tries") else None
    return failed is not None and failed["class"] == ErrorClass.TRANSIENT_UNKNOWN.value


def _upgrade_pure_step(frame: dict[str, Any], count: Callable[[list[Any]], int]) -> None:
    frame.setdefault("routed", [])
    frame.setdefault("bypassed", 0)
    if "produced" not in frame:  # Release 0.5.0 did not store this count.
        lists = [frame["outputs"], *(listed for _, listed in frame["routed"])]
        frame["produced"] = max(sum(map(count, lists)) - frame["bypassed"], 0)


def _frames(roots: list[Any]) -> Iterator[dict[str, Any]]:
    """Yield the frame of the current step of each sequence, at any depth."""
    sequences = list(roots)
    while sequences:
        if (frame := sequences.pop().get("inner")) is None:
            continue
        yield frame
        if frame.get("child"):
            sequences.append(frame["child"])
        sequences.extend(dict(frame.get("active", ())).values())
