"""Helpers that components, workers and nodes share: processes, files, TLS and timeouts.

Layer 3: imports `component`, `config` and `model`.
"""
