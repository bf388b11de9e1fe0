"""Run steps on long lists, in which one document with a `Batch` value stands for many.

Invariant: inside a block, the documents of a batch all descend from one input of that block.
"""
