"""Control flow: sequences, blocks, loops, streaming and failure propagation."""
