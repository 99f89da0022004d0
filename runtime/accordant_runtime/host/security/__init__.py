"""TLS between nodes and for clients, and its certificates.

Read `tls` first.
"""
