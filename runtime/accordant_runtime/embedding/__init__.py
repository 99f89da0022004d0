"""Nodes as a program uses them: `start` runs one in the program, `connect` reaches a remote one."""
