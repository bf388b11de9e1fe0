"""Define the expression, script and watchdog limits that `config.Limits` inherits."""

from pydantic import BaseModel, Field


class ExpressionLimits(BaseModel):
    """Resource limits for one expression, template or script."""

    expression_ms_max: int = 1_000
    expression_depth_max: int = 200
    expression_steps_max: int = 1_000_000
    expression_items_max: int = 1_000_000
    expression_length_max: int = 32_768
    expression_digits_max: int = 100
    expression_function_bytes_max: int = 1024 * 1024
    template_braces_max: int = 100
    script_ms_max: int = 1_000
    script_memory_bytes_max: int = 128 * 1024 * 1024
    script_depth_max: int = 200
    script_length_max: int = 32_768
    script_printed_bytes_max: int = 64 * 1024
    script_answer_ms_max: int = 30_000
    script_sandboxes_max: int = 3


class WatchdogLimits(BaseModel):
    """Thresholds for detecting a node that is alive but not making progress.

    A duration alone is never enough evidence.
    """

    watchdog_sync_ms: int = Field(
        100,
        ge=1,
        description=(
            "A leader whose journal syncs take longer than this on average transfers "
            "leadership to a faster voter."
        ),
    )
    watchdog_sync_lasts_ms: int = Field(
        10_000,
        ge=1_000,
        description=(
            "How long journal syncs must stay slower than `watchdog_sync_ms` before the "
            "leader transfers leadership."
        ),
    )
    watchdog_stuck_ms: int = Field(
        120_000,
        ge=5_000,
        description=(
            "A node counts as stuck if its executions make no progress for this long "
            "while those on other nodes do."
        ),
    )
    watchdog_stuck_min: int = Field(
        8,
        ge=3,
        description=(
            "Minimum number of stalled executions on a node before the node counts as stuck."
        ),
    )
    watchdog_loop_ms: int = Field(
        30_000,
        ge=5_000,
        description=("A node process exits if its event loop is blocked for this long."),
    )
