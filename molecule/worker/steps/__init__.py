"""Call components for the engine, on the event loop or in a thread."""
