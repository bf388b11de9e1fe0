"""Convert real durations to cluster time, allowing for clock slew.

Cluster time converges on the clocks of a majority of voters. Until it has converged, it runs faster
or slower than real time.

Invariant: the node's cluster clock never gains more than this module allows for.
"""

from typing import Final

SLEW_DIVISOR: Final = 2
"""Over any interval, cluster time gains or loses at most 1/`SLEW_DIVISOR` of that interval."""


def with_slew_margin_ms(real_ms: int) -> int:
    """Return a duration in cluster time that lasts at least `real_ms` of real time."""
    return real_ms + -(-real_ms // SLEW_DIVISOR)
