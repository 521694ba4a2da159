"""The history test of real processes. README.md describes it."""
