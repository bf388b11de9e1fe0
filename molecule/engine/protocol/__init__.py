"""The events, instructions and failures that the interpreter exchanges with its shell."""
