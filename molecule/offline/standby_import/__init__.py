"""Add the executions of a replaced primary to the history of the promoted cluster."""
