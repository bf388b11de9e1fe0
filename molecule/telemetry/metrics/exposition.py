"""Render metrics in the Prometheus text format or in OpenMetrics, which supports exemplars."""

from collections.abc import Callable, Iterator, Sequence
from enum import StrEnum
from functools import cache
from typing import Final

from prometheus_client import CollectorRegistry, Metric, disable_created_metrics, exposition
from prometheus_client.openmetrics import exposition as openmetrics
from prometheus_client.registry import Collector
from prometheus_client.samples import Sample
from prometheus_client.utils import floatToGoString

_END: Final = b"# EOF\n"
_SLICE: Final = 200
_format_number: Final[Callable[[float], str]] = floatToGoString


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


def render(
    registry: CollectorRegistry,
    form: MetricsFormat,
    includes: Callable[[Sample], bool] | None = None,
) -> bytes:
    """Render the samples that `includes` accepts, or all, without the end-of-file marker."""
    # The `_created` metrics would add a useless second series to every counter.
    disable_created_metrics()  # type: ignore[no-untyped-call]  # untyped library
    generate: Callable[..., bytes] = (
        exposition.generate_latest if form is MetricsFormat.TEXT else openmetrics.generate_latest
    )
    parts = []
    for family in registry.collect():
        parts.append(generate(_Header(family)).removesuffix(_END))
        parts.extend(_render_samples(list(filter(includes, family.samples)), form))
    return b"".join(parts)


class _Header(Collector):
    """A metric without its samples, for which the library writes only the comments."""

    def __init__(self, family: Metric) -> None:
        self._empty = Metric(family.name, family.documentation, family.type, family.unit)

    def collect(self) -> list[Metric]:
        return [self._empty]


def _render_samples(samples: Sequence[Sample], form: MetricsFormat) -> Iterator[bytes]:
    """Write the same lines as the library, which is slow because it validates every label."""
    label, number = cache(_format_label), cache(_format_number)
    for start in range(0, len(samples), _SLICE):
        lines = []
        for sample in samples[start : start + _SLICE]:
            labels = ",".join(map(label, sorted(sample.labels.items())))
            series = f"{sample.name}{{{labels}}}" if labels else sample.name
            end = ""
            if (exemplar := sample.exemplar) and form is MetricsFormat.OPEN:
                trace = ",".join(map(_format_label, exemplar.labels.items()))
                end = f" # {{{trace}}} {number(exemplar.value)} {exemplar.timestamp}"
            lines.append(f"{series} {number(sample.value)}{end}\n")
        yield "".join(lines).encode()


def _format_label(label: tuple[str, str]) -> str:
    value = label[1].replace("\\", r"\\").replace("\n", r"\n").replace('"', r"\"")
    return f'{label[0]}="{value}"'


def join_parts(parts: list[bytes], form: MetricsFormat) -> bytes:
    """Join the output of several processes into one scrape response."""
    ended = [part if part.endswith(b"\n") else part + b"\n" for part in parts if part]
    return b"".join([*ended, _END if form is MetricsFormat.OPEN else b""])
