"""The bundled job queue, as its users run it."""
