"""Keep the digits and the order of numbers that the engine's floats cannot hold."""
