"""Benchmarks of a real three-node cluster, run with `./dev bench`.

pytest does not collect this package. `__main__.py` lists the workloads, each workload module
defines its own goals, and `tools` formats the results.
"""
