"""Reads the data that earlier releases stored, with one module for each stored format.

Only start-up, restore and the decoders of stored data import this package, so the rest of the
product has one behavior.
"""
