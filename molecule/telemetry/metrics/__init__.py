"""Define, collect and render the Prometheus metrics."""
