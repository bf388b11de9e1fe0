"""Keep a repeated write from undoing a later row with the same key."""
