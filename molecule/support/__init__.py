"""Helpers that components, workers and nodes share: processes, files, TLS and timeouts.

Layer 1: imports `component`, `config` and `model`. Unlike the rest of that layer, it performs I/O.
"""
