"""Define the node settings for exporting traces."""

from pydantic import Field

from molecule.model.settings.storage_settings import Settings


class TelemetrySettings(Settings):
    """Tracing settings. The standard `OTEL_...` environment variables take precedence."""

    collector: str = Field("", pattern="^(https?://.+)?$")
    """The URL of an OTLP/HTTP collector, such as `http://collector:4318`. Empty disables
    tracing.
    """
    sample: float = Field(1.0, ge=0, le=1)
    """The fraction of executions that are traced when the caller made no sampling decision."""
