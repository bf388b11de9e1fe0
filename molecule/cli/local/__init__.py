"""Commands and helpers that create, start and stop nodes on this machine."""
