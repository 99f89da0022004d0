"""A FastAPI service on the proved job queue."""
