"""Writes the site to build/site."""

import sys
from pathlib import Path

from manual.site import build

root = Path(__file__).parents[2]
output = root / "build/site"
code = build(root, output)
if code == 0:
    print(f"Open {output / 'index.html'} in a browser.")
sys.exit(code)
