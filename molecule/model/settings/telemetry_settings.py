"""Define the node settings for exporting traces and metrics."""

from typing import Literal

from pydantic import Field

from molecule.model.settings.storage_settings import Settings


class TelemetrySettings(Settings):
    """Tracing and metrics. The standard `OTEL_...` environment variables take precedence."""

    collector: str = Field("", pattern="^(https?://.+)?$")
    """The URL of an OTLP/HTTP collector, such as `http://collector:4318`. Empty disables
    tracing.
    """
    sample: float = Field(1.0, ge=0, le=1)
    """The fraction of executions that are traced when the caller made no sampling decision."""
    metrics: Literal["full", "compact"] = "full"
    """The series that `/metrics` exports for each process. `compact` has coarser histograms and
    omits most series that are zero.
    """
