"""The table of the keyed store, and the reader that the state machine uses."""
