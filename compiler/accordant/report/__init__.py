"""Documents as text, HTML, JUnit XML and SARIF. Nothing here imports an engine.

Start reading at `render.py`.
"""
