"""Run whole nodes, with their real code, on simulated event loops, links, disks and clocks.

`./dev simulate --help` explains how to replay a seed with `--whole`.
"""
