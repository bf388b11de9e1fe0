"""Property tests; `model.py` is a simple reference model of the replicated state."""
