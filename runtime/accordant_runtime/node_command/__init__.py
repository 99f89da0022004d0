"""The command that runs one node: `accordant node`, and `accordant-node` without the compiler."""
