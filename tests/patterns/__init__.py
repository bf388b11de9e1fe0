"""Runs the examples in `docs/patterns` against real servers, for demonstrations and for tests.

Each pattern has a module with its external systems and its scenario. `__main__.py` runs the
scenarios, and `tests/cluster/test_patterns.py` reuses their steps.
"""
