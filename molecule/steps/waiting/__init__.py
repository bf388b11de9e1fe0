"""Steps that release their worker slot and wait for a time, a signal or an approval."""
