"""The interfaces and tools with which components read, transform and write long lists."""
