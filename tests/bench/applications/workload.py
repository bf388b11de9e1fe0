"""Run the parts of `applications` in turn. Only change data capture uses the cluster."""

from tests.bench.applications import change_capture, hl7_parsing, imported_api
from tests.bench.bench_cluster import BenchCluster
from tests.bench.figures import Figures, Scale


async def measure(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    """Record the figures of all three parts."""
    await change_capture.note_rate(site, figures, scale)
    hl7_parsing.note_rate(figures, scale)
    connector_file = await imported_api.note_import_time(site.folder, figures)
    await imported_api.note_overhead(connector_file, figures, scale)
