"""Small edits of a spec's code, and the comments that accept them; read `edits.py` first."""
