"""Decide what a failure still owes its targets, and how to deliver it safely. No I/O."""
