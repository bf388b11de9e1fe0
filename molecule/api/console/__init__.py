"""Serve the browser console, which is built from `console/` into `dist`."""
