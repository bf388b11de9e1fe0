"""Find the type of an expression's result: a copy keeps its type, and a computed value has none."""
