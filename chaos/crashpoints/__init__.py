"""Crash-point testing: simulate a crash after every write, sync and rename.

A script runs the real storage classes on real files while `strace` records each system call that
changes the disk (`strace_parser.py`). From that trace, `disk_model.py` builds the states that a
kill or a power loss could leave. The product must recover from each state (`scripts/`). Every crash
point is tested; none is sampled.

One run per crash point would take hours, and a fault-injecting file system needs privileges.
"""
