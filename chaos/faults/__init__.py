"""Fault injectors for real processes. Each fault is injected, confirmed and healed.

Most faults need no root, so that they work on laptops and in CI. Network namespaces could drop real
packets, but need privileges, and TCP hides single losses anyway.
"""
