"""Routine operations on real Kubernetes pods, under traffic."""
