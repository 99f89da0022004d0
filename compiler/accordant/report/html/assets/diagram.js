// Space-time diagrams: a lane a node, time downwards, a row a step, and the messages between them.

/** The height of a row with one line of text. */
const ROW = 34;

/** How many rows a message may pass for all of its way to be drawn while it is not the chosen one. */
const LONG = 12;

/**
 * What a diagram shows of an execution.
 * @typedef {object} Sight
 * @property {string[]} lanes the nodes, from left to right
 * @property {number[]} shown the indices of the steps, from the top
 * @property {Map<number, number>} tops where the row of each step begins
 * @property {number} height
 * @property {number | null} loop where the rows of a loop begin
 */

/**
 * Return the lanes and messages of an execution as SVG; the rows of text beside them are HTML.
 * @param {Execution} execution
 * @param {Sight} sight
 * @param {Map<string, number>} roles the number of each node's role, for its colour
 * @param {number} lane the width of a lane in pixels
 */
function diagram(execution, sight, roles, lane) {
  const { lanes, shown, tops, height, loop } = sight;
  const rows = new Map(shown.map((index, row) => [index, row]));
  /** @param {string} node */
  const x = (node) => (lanes.indexOf(node) + 0.5) * lane;
  /** @param {number} index */
  const y = (index) => (tops.get(index) ?? 0) + ROW / 2;
  const picture = draw("svg", {
    class: "lanes", width: lanes.length * lane, height, "aria-hidden": "true", focusable: "false",
  });
  for (const node of lanes) {
    picture.append(draw("line", { class: "life", x1: x(node), x2: x(node), y1: ROW / 2, y2: height }));
    for (const [from, to] of absences(execution, node, shown)) {
      const end = to === null ? height : y(to);
      picture.append(draw("line", { class: "down", x1: x(node), x2: x(node), y1: y(from), y2: end }));
    }
  }
  if (loop !== null) {
    const top = loop + ROW / 3;
    const line = draw("path", { d: `M4 ${height - 4} h-8 q-6 0 -6 -6 V${top + 6} q0 -6 6 -6 h3` });
    picture.append(draw("g", { class: "again" }, line, draw("path", { class: "head", d: `M7 ${top} l-9 -4.5 v9 Z` })));
  }
  const received = new Set(execution.steps.map(({ sent, node, event }) => `${sent} ${node} ${event}`));
  for (const index of shown) {
    const { node, sends } = execution.steps[index];
    for (const send of lanes.includes(node) ? sends : []) {
      if (!lanes.includes(send.receiver) || (!send.lost && received.has(`${index} ${send.receiver} ${send.message}`))) continue;
      picture.append(undelivered([x(node), y(index)], x(send.receiver), lane, index, send.lost));
    }
  }
  const dots = shown.map((index) => [x(execution.steps[index].node), y(index)]);
  for (const index of shown) {
    const step = execution.steps[index];
    if (step.arrow?.every((end) => lanes.includes(end))) {
      const [from, to] = step.arrow.map((end) => [x(end), y(index)]);
      const call = arrow(from, to, index, step.kind !== "late", []);
      call.classList.toggle("late", step.kind === "late");
      picture.append(call);
      if (step.kind === "unanswered") picture.append(undelivered(to, from[0], lane, index, true));
    }
    if (step.sender === null || !lanes.includes(step.sender) || !lanes.includes(step.node)) continue;
    const seen = step.sent !== null && rows.has(step.sent);
    const from = [x(step.sender), seen ? y(/** @type {number} */ (step.sent)) : y(index) - ROW / 2];
    const passed = seen ? dots.slice(1 + (rows.get(/** @type {number} */ (step.sent)) ?? 0), rows.get(index)) : [];
    const to = [x(step.node), y(index)];
    const whole = arrow(from, to, index, seen, passed);
    picture.append(whole);
    if (passed.length > LONG) {
      const aside = Math.sign(from[0] - to[0]) * 26;
      const end = arrow([to[0] + aside, to[1] - ROW * 0.6], to, index, false, []);
      whole.classList.add("long");
      end.classList.add("end");
      picture.append(end);
    }
  }
  for (const index of shown) {
    const { node, kind } = execution.steps[index];
    if (!lanes.includes(node)) continue;
    picture.append(dot(kind, x(node), y(index), index, roles.get(node) ?? 0));
  }
  return picture;
}

/**
 * Return a message that stops short of its receiver: in a cross if it is lost, else in a ring.
 * @param {number[]} from
 * @param {number} to the receiver's lane
 * @param {number} lane
 * @param {number} index
 * @param {boolean} lost
 */
function undelivered([x1, y1], to, lane, index, lost) {
  const aside = Math.min(16, lane * 0.4);
  // One to the sender itself ends level with its step, between the arrows that arrive and leave.
  const [x, y] = to === x1 ? [to - aside, y1] : [to - Math.sign(to - x1) * aside, y1 + ROW * 0.4];
  return draw(
    "g",
    { class: lost ? "lost" : "undelivered", "data-step": index },
    draw("path", { d: `M${x1} ${y1} L${x} ${y}` }),
    lost ? draw("path", { class: "cross", d: `M${x - 4.5} ${y - 4.5} l9 9 m0 -9 l-9 9` }) : draw("circle", { cx: x, cy: y, r: 2.5 }),
  );
}

/**
 * The stretches in which a node is down: from a step to another one, or to the end.
 * @param {Execution} execution
 * @param {string} node
 * @param {number[]} shown
 * @returns {Array<[number, number | null]>}
 */
function absences(execution, node, shown) {
  /** @type {Array<[number, number | null]>} */
  const found = [];
  for (const index of shown) {
    const step = execution.steps[index];
    const last = found.at(-1);
    if (step.node !== node || step.up === null) continue;
    if (last && last[1] === null) last[1] = index;
    if (!step.up) found.push([index, null]);
  }
  return found;
}

/**
 * @param {number[]} from
 * @param {number[]} to
 * @param {number} index
 * @param {boolean} seen whether the step in which it was sent is in the diagram
 * @param {number[][]} passed the events in the rows between
 */
function arrow([x1, y1], [x2, y2], index, seen, passed) {
  const group = draw("g", { class: seen ? "message" : "message unseen", "data-step": index });
  if (x1 === x2) {  // to itself
    const bow = ROW * 0.6;
    group.append(
      draw("path", { d: `M${x1} ${y1} C${x1 + bow} ${y1} ${x2 + bow} ${y2} ${x2 + 14} ${y2}` }),
      draw("path", { class: "head", d: `M${x2 + 7} ${y2} l8 -3.5 v7 Z` }),
    );
    return group;
  }
  const [bendX, bendY] = bend([x1, y1], [x2, y2], passed);
  const length = Math.hypot(x2 - bendX, y2 - bendY);
  const [dx, dy] = [(x2 - bendX) / length, (y2 - bendY) / length];
  const [tipX, tipY] = [x2 - dx * 7, y2 - dy * 7];
  const [baseX, baseY] = [tipX - dx * 8, tipY - dy * 8];
  group.append(
    draw("path", { d: `M${x1} ${y1} Q${bendX} ${bendY} ${baseX} ${baseY}` }),
    draw("path", {
      class: "head",
      d: `M${tipX} ${tipY} L${baseX - dy * 3.5} ${baseY + dx * 3.5} L${baseX + dy * 3.5} ${baseY - dx * 3.5} Z`,
    }),
  );
  return group;
}

/**
 * Return the point towards which an arrow bends, so that it keeps clear of events that are not its own.
 * @param {number[]} from
 * @param {number[]} to
 * @param {number[][]} passed
 */
function bend([x1, y1], [x2, y2], passed) {
  const length = Math.hypot(x2 - x1, y2 - y1);
  const [normalX, normalY] = [(y2 - y1) / length, (x1 - x2) / length];
  const points = [0, 24, -24, 44, -44, 64, -64].map((by) => [(x1 + x2) / 2 + normalX * by, (y1 + y2) / 2 + normalY * by]);
  const clear = points.find(([x, y]) =>
    passed.every(([dotX, dotY]) => {
      const t = (dotY - y1) / (y2 - y1); // how far down; the curve is nearly as far along
      const at = (1 - t) ** 2 * x1 + 2 * t * (1 - t) * x + t ** 2 * x2;
      const down = (1 - t) ** 2 * y1 + 2 * t * (1 - t) * y + t ** 2 * y2;
      return Math.hypot(at - dotX, down - dotY) > 9;
    }),
  );
  return clear ?? points[0];
}

/**
 * @param {PageStep["kind"]} kind
 * @param {number} x
 * @param {number} y
 * @param {number} index
 * @param {number} role
 */
function dot(kind, x, y, index, role) {
  const attributes = { class: `event ${kind} role-${role % 6}`, "data-step": index };
  if (kind === "crash") {
    return draw("g", attributes, draw("path", { d: `M${x - 5} ${y - 5} l10 10 m0 -10 l-10 10` }));
  }
  if (kind === "unanswered") {
    return draw("g", attributes, draw("rect", { x: x - 4.5, y: y - 4.5, width: 9, height: 9 }));
  }
  return draw("g", attributes, draw("circle", { cx: x, cy: y, r: 5 }));
}

/**
 * The steps without which a step could not have been: earlier ones of its node, what sent the message
 * that it received, and what these needed in turn (Leslie Lamport, Time, Clocks, and the Ordering of
 * Events in a Distributed System, 1978).
 * @param {Execution} execution
 * @param {number} last
 */
function causes({ steps }, last) {
  const found = new Set([last]);
  for (let index = last; index >= 0; index--) {
    if (!found.has(index)) continue;
    const { node, sent, arrow } = steps[index];
    if (sent !== null) found.add(sent);
    for (const end of arrow ?? [node]) {
      for (let earlier = index - 1; earlier >= 0; earlier--) {
        if (steps[earlier].node === end || steps[earlier].arrow?.includes(end)) {
          found.add(earlier);
          break;
        }
      }
    }
  }
  return found;
}
