"""Check that the resource usage of a long run levels off."""

from collections.abc import Iterator, Mapping, Sequence
from statistics import median
from typing import Final

MINUTES_MIN: Final = 30
"""In a shorter run, the caches and the retention periods are still filling after the warm-up."""
_RELATIVE_GROWTH_MAX: Final = 0.1
_NOISE: Final = {
    "node memory (MB)": 10,
    "worker memory (MB)": 60,
    "descriptors": 20,
    "stores (MB)": 8,
    "journal (MB)": 34,
}
"""Workers start on demand, and the journal grows and shrinks by whole segments."""


def violations(node: str, samples: Sequence[Mapping[str, float]]) -> Iterator[str]:
    """Compare the last third of the samples with the middle third. The first is the warm-up."""
    third = len(samples) // 3
    for resource, noise in _NOISE.items():
        middle, last = (
            [sample[resource] for sample in part]
            for part in (samples[third:-third], samples[-third:])
        )
        # Each on-demand worker adds descriptors, so only the lowest count shows a leak.
        level = min if resource == "descriptors" else median
        before, after = level(middle), level(last)
        if after - before > max(noise, before * _RELATIVE_GROWTH_MAX):
            yield f"growth: {resource} of {node} rose from {before:.0f} to {after:.0f}"
