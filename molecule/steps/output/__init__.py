"""Steps that write to the timeline, send notifications or respond to HTTP callers."""
