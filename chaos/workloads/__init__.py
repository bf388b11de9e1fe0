"""Workloads that run on the cluster during fault injection, one module per `--workload`."""
