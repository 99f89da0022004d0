"""The bundled job queue on PostgreSQL, beside SQL written by hand and released Python queues."""
