"""Histories in which one record passes through many executions, which overlap."""
