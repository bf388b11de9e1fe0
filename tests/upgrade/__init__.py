"""Compatibility with every release: its public surface, its journals and its stored data.

Each release has a folder with data that its own source wrote, for the features that it had. A test
opens that data, finalizes the upgrade and finishes the work. It then checks at the target that each
effect has happened once.
"""
