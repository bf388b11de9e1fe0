"""Built-in steps that need no connector of their own, with one module per step.

The registry discovers every step in this package and its sub-packages. This is layer 3: it imports
`component`, `expression` and `model`. Each module has the same order: docstring, spec with a
runnable example, class, private helpers. Start with `control/decision.py`. Helpers that several
steps share are in the same folder as those steps.
"""
