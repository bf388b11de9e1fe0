"""Reduce the metrics about processes to what the shipped alerts and dashboards need."""

from typing import Final

from prometheus_client.samples import Sample

_OMITTED: Final = frozenset(
    {
        "molecule_execution_last_failure_timestamp_seconds",
        "molecule_trigger_moves_total",
    }
)
_OMITTED_WHILE_ZERO: Final = frozenset(
    {
        "molecule_dead_letters_stored_total",
        "molecule_documents_total",
        "molecule_executions_total",
        "molecule_expression_timeouts_total",
        "molecule_retries_total",
        "molecule_trigger_failures",
        "molecule_trigger_gap_messages",
        "molecule_trigger_lag_seconds",
    }
)
_BUCKETS: Final = {
    "molecule_execution_duration_seconds_bucket": ("0.25", "5.0", "120.0", "3600.0", "+Inf"),
    "molecule_execution_queue_seconds_bucket": ("0.25", "5.0", "600.0", "+Inf"),
    "molecule_step_duration_seconds_bucket": ("0.1", "2.5", "120.0", "+Inf"),
}
"""Buckets are cumulative, so any subset of them is a valid, coarser histogram."""


def includes(sample: Sample) -> bool:
    """Return whether a sample belongs to the compact set."""
    if sample.name in _BUCKETS:
        return sample.labels["le"] in _BUCKETS[sample.name]
    if sample.name in _OMITTED_WHILE_ZERO:
        # An alert counts the failures, and needs the zero to see the first ones.
        return bool(sample.value) or sample.labels.get("state") == "FAILED"
    return sample.name not in _OMITTED
