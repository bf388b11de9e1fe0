"""Run the same processes on a release and on the current code, and compare what arrives."""
