"""Steps that transform or check documents with expressions, SQL or scripts."""
