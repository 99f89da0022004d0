"""The pipelines behind the commands: each runs the engines and returns one document.

Start reading at `verify.py`.
"""
