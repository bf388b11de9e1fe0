"""Checks over the history of a chaos run. Start with `checker.py`.

A check is a pure function of the history and ignores evidence that was not recorded. An `unknown`
outcome can hide a violation but never causes a false one.
"""
