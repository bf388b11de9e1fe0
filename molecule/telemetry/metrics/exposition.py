"""Render metrics in the Prometheus text format or in OpenMetrics, which supports exemplars."""

from enum import StrEnum
from typing import Final

from prometheus_client import CollectorRegistry, disable_created_metrics, exposition
from prometheus_client.openmetrics import exposition as openmetrics

_END: Final = b"# EOF\n"


class MetricsFormat(StrEnum):
    """The exposition format of a scrape response."""

    TEXT = "text"
    OPEN = "openmetrics"

    @property
    def media_type(self) -> str:
        """The `Content-Type` of a scrape response in this format."""
        if self is MetricsFormat.OPEN:
            return "application/openmetrics-text; version=1.0.0; charset=utf-8"
        return "text/plain; version=0.0.4; charset=utf-8"


def negotiate_format(accept: str) -> MetricsFormat:
    """Return the format to use for a scraper's `Accept` header."""
    return MetricsFormat.OPEN if "application/openmetrics-text" in accept else MetricsFormat.TEXT


def render(registry: CollectorRegistry, form: MetricsFormat) -> bytes:
    """Render all metrics in `registry`, without the end-of-file marker."""
    # The `_created` metrics would add a useless second series to every counter.
    disable_created_metrics()  # type: ignore[no-untyped-call]  # untyped library
    if form is MetricsFormat.TEXT:
        return bytes(exposition.generate_latest(registry))
    # untyped library
    rendered: bytes = openmetrics.generate_latest(registry)  # type: ignore[no-untyped-call]
    return rendered.removesuffix(_END)


def join_parts(parts: list[bytes], form: MetricsFormat) -> bytes:
    """Join the output of several processes into one scrape response."""
    ended = [part if part.endswith(b"\n") else part + b"\n" for part in parts if part]
    return b"".join([*ended, _END if form is MetricsFormat.OPEN else b""])
