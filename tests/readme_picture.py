"""Draws the README's counterexample as an SVG sequence diagram, from the JSON of `verify`."""

from html import escape

COLUMN = 250
MARGIN = 170
ROW = 44
TOP = 84
RED = "#b42318"
INK = "#1f2328"
GREY = "#6e7781"


def label(x, y, words, colour=INK, anchor="start"):
    return f'<text x="{x}" y="{y}" fill="{colour}" text-anchor="{anchor}">{escape(words)}</text>'


def line(start, end, style):
    return f'<line x1="{start[0]}" y1="{start[1]}" x2="{end[0]}" y2="{end[1]}" {style}/>'


def effects(step):
    """Return what a step has changed and output. Its messages are arrows."""
    changed = step["changed"]
    outputs = [one.split(" at ")[0] for one in changed["records"] if one.startswith("output ")]
    variables = [f"{name} = {value}" for name, value in changed["variables"].items()]
    return "; ".join(outputs or variables)


def sending_step(steps, index):
    """Return the index of the step that sent the message which this step receives."""
    step = steps[index]
    sent = f"sent {step['event'].removeprefix('on ')} from {step['sender']} to "
    role = step["action"].partition(".")[0]
    forms = {sent + step["node"], f"{sent}every {role}"}
    return max(i for i in range(index) if forms.intersection(steps[i]["changed"]["records"]))


def draw(claim):
    """Return the picture of a refuted claim. Each node has a column."""
    steps = claim["execution"]["steps"]
    roles = {step["node"]: step["action"].partition(".")[0] for step in steps}
    columns = {node: MARGIN + COLUMN * index for index, node in enumerate(roles)}
    points = [(columns[step["node"]], TOP + ROW * index) for index, step in enumerate(steps)]
    width = 2 * MARGIN + COLUMN * (len(columns) - 1)
    bottom = TOP + ROW * len(steps) - 14
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{bottom + 40}" '
        f'viewBox="0 0 {width} {bottom + 40}" font-family="sans-serif" font-size="14">',
        '<marker id="head" markerWidth="14" markerHeight="8" refX="13" refY="4" orient="auto">'
        '<path d="M0,0 L8,4 L0,8 z" fill="#0969da"/></marker>',
        '<rect width="100%" height="100%" rx="8" fill="white"/>',
    ]
    for node, x in columns.items():
        parts.append(label(x, 36, f"{roles[node]} {node}", anchor="middle"))
        parts.append(line((x, 48), (x, bottom), f'stroke="{GREY}"'))
    arrows_to_the_right = set()
    for index, step in enumerate(steps):
        if step["sender"] is not None:
            start = points[sending_step(steps, index)]
            arrows_to_the_right.add(min(start, points[index]))
            parts.append(line(start, points[index], 'stroke="#0969da" marker-end="url(#head)"'))
    for number, (step, (x, y)) in enumerate(zip(steps, points, strict=True), 1):
        colour = RED if step["event"] == "crash" else INK
        parts.append(f'<circle cx="{x}" cy="{y}" r="5" fill="{colour}"/>')
        edge, anchor = (x - 12, "end") if (x, y) in arrows_to_the_right else (x + 12, "start")
        parts.append(label(edge, y - 2, f"{number}. {step['event']}", colour, anchor))
        if shown := effects(step):
            parts.append(label(edge, y + 15, shown, RED if "output" in shown else GREY, anchor))
    parts.append(label(width // 2, bottom + 24, f"{claim['name']} is violated", RED, "middle"))
    return "\n".join([*parts, "</svg>", ""])
