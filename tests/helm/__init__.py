"""Tests of the Helm chart and the other ways to install a node."""
