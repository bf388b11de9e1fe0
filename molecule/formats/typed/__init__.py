"""Apply a schema to the records that a format reads or writes."""
