"""`eventually … when stable`, as docs/model-checking.md defines it."""
