"""Count the records of an execution, and write what happens to them to its record journal."""
