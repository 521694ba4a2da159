"""Generated routes and requests for the gateway (README.md)."""
