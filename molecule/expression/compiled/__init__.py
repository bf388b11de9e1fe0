"""Compile ordinary JSONata expressions to Python. Start with `program.py`.

Invariant: compiled code either returns exactly what the interpreter would, or raises `Unsupported`.
It never reports an error itself. The interpreter evaluates every row that it declines.
"""
