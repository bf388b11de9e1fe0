"""The `sql.replicate` trigger, which keeps copies of many tables current."""
