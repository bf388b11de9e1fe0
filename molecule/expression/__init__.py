"""JSONata expressions and `${...}` templates over documents.

Layer 1: imports only layer 0. It uses no I/O or randomness; the instant and the seed are arguments,
and the clock only ends an evaluation that takes too long. Start with `expression.py`.
`source_tree.py` parses, `evaluator/` compiles the tree to Python, and `functions/` has the library.
"""
