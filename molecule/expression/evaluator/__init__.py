"""Compile the tree of an expression to a Python function, and run it. Start with `program.py`.

`generator.py` and `path_code.py` write the code, which calls the other modules. `inputs.py` turns
parts of a document into the evaluator's values, and `results.py` turns them back.
"""
