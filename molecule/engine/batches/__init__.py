"""Run steps on long lists, in which one document with a `Batch` value stands for many."""
