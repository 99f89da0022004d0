"""A FastAPI service on a replicated class."""
