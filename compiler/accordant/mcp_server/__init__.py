"""The MCP server: the checks as tools for coding agents, over standard input and output."""
