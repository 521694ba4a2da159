"""The generated test of a whole cluster. README.md describes it."""
