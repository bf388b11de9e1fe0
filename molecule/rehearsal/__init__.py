"""Offline test runs: run a repository's test cases in the real engine, without a cluster.

This package is a separate entry point. The CLI starts it as a process and exchanges JSON with it.
"""
