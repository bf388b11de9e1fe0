"""Grafana dashboards of the Helm chart. `./dev docs` writes them as JSON."""
