"""Run a three-node hub next to the benchmark's cluster, which becomes its site."""

from typing import Final

from molecule.cli.local.cluster_folder import Layout
from tests.bench.bench_cluster import BenchCluster
from tests.bench.figures import Figures, Scale
from tests.bench.hybrid import fleet, loop_probe, real_site

SETTINGS: Final = {"MOLECULE_SITE__LISTENERS": f"{real_site.ENVIRONMENT}/*"}


async def measure(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    """Measure the real site first, so that the simulated sites do not take its CPU time."""
    hub = BenchCluster(site.folder / "hub", Layout(hub=True))
    loop_probe.install(hub.extension_folder)
    async with hub, hub.undisturbed():
        await real_site.connect(hub, site)
        await real_site.note_deployments(hub, site, figures, scale)
        await real_site.note_relay_latency(hub, site, figures, scale)
        await real_site.note_throughput(hub, site, figures, scale)
        await fleet.note_loop_lag(hub, figures, scale)
