"""Tests that inject failures into real `molecule serve` processes.

The harness is in `cluster.py`. Each test file covers one failure scenario or feature, and the files
share a cluster (see `conftest.py`).
"""
