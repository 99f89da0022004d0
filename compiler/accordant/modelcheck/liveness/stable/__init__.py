"""`eventually … when stable`, as docs/reference/specs/model-checking.md defines it."""
