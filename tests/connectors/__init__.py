"""Tests of connectors and triggers against real servers, which the tests start."""
