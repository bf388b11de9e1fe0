"""Database drivers that import an optional library at the top.

Component discovery must skip them, or a worker without the library would fail to start.
"""
