"""The `sql.write` operation, which makes a database a target of the shared table writes."""
