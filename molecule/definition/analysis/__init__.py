"""Analyse a parsed process from the declarations of its trigger and steps."""
