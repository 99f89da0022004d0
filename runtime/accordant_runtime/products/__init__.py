"""The commands for operators, which need no compiler: their table, and how one is run."""
