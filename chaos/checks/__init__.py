"""The harness's checks for I1 to I10, each a pure function `violations(history)`.

A checker reads only the history. An `unknown` outcome is never evidence for or against anything, so
it can hide a violation but never causes a false one.
"""
