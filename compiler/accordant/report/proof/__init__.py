"""The structure of a proof, for all formats: its dependency graph, and where it fails."""
