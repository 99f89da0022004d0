"""Checking the place where a service runs against the service's declaration."""
