// A participant of two-phase commit, written as a service with a write-ahead log.
//
//     accordant simulate two_phase_commit --play Participant='node participant.js'
//
// It shares no code with Accordant and needs no package. docs/reference/tools/file-formats.md describes the
// messages on its standard input and output.

"use strict";

const fs = require("node:fs");
const path = require("node:path");
const readline = require("node:readline");

const POLL_MS = 400;

// --- transport -------------------------------------------------------------------------------

let me;
let nextId = 0;
const calls = new Map(); // msg_id -> resolves the promise of that call

function send(dest, body) {
  process.stdout.write(JSON.stringify({ src: me, dest, body }) + "\n");
}

function call(dest, body) {
  const msg_id = ++nextId;
  send(dest, { ...body, msg_id });
  return new Promise((resolve) => calls.set(msg_id, resolve));
}

// --- the log ---------------------------------------------------------------------------------

// The last record of a transaction is its state: "prepared", "committed" or "aborted".
class Log {
  constructor(directory) {
    const file = path.join(directory, "transactions.log");
    this.descriptor = fs.openSync(file, "a");
    this.states = new Map();
    const lines = fs.readFileSync(file, "utf8").split("\n");
    const torn = lines.pop(); // what follows the last line break was never acknowledged
    fs.truncateSync(file, fs.statSync(file).size - Buffer.byteLength(torn));
    for (const line of lines) {
      const { id, state } = JSON.parse(line);
      this.states.set(id, state);
    }
  }

  append(id, state) {
    fs.writeSync(this.descriptor, JSON.stringify({ id, state }) + "\n");
    fs.fsyncSync(this.descriptor);
    this.states.set(id, state);
  }

  undecided() {
    return [...this.states.keys()].filter((id) => this.states.get(id) === "prepared");
  }
}

// --- the participant -------------------------------------------------------------------------

class Participant {
  constructor(log, coordinator) {
    this.log = log;
    this.coordinator = coordinator;
    this.poll();
  }

  async prepare(id, from) {
    const state = this.log.states.get(id);
    if (state === "prepared") {
      send(from, { type: "yes", transaction: id }); // the first vote may have been lost
    }
    if (state !== undefined) return;
    const { answer } = await call("app", { type: "can_commit", transaction: id });
    if (answer) {
      this.log.append(id, "prepared");
      send(from, { type: "yes", transaction: id });
      this.schedulePoll();
    } else {
      this.finish(id, "aborted");
      send(from, { type: "no", transaction: id });
    }
  }

  commit(id) {
    if (this.log.states.get(id) === "prepared") this.finish(id, "committed");
  }

  // An abort can overtake its prepare. It is logged, so that the late prepare gets no vote.
  abort(id) {
    const state = this.log.states.get(id);
    if (state === undefined || state === "prepared") this.finish(id, "aborted");
  }

  finish(id, state) {
    this.log.append(id, state);
    send("app", { type: "finished", transaction: id, status: state });
  }

  // One timer serves all transactions: whoever has voted yes must wait for the decision.
  poll() {
    this.polling = false;
    const waiting = this.log.undecided();
    for (const id of waiting) send(this.coordinator, { type: "inquire", transaction: id });
    if (waiting.length > 0) this.schedulePoll();
  }

  schedulePoll() {
    if (!this.polling) send("harness", { type: "set_timer", timer: "poll", after: POLL_MS });
    this.polling = true;
  }
}

// --- dispatch --------------------------------------------------------------------------------

let participant;

const handlers = {
  init({ src, body }) {
    me = body.node_id;
    participant = new Participant(new Log(body.directory), body.roles.Coordinator[0]);
    send(src, { type: "init_ok", in_reply_to: body.msg_id });
  },
  // Pending promises run before an immediate, so the step is complete by then.
  sync: ({ src, body }) => setImmediate(send, src, { type: "sync_ok", in_reply_to: body.msg_id }),
  timeout: () => participant.poll(),
  Prepare: ({ src, body }) => participant.prepare(body.transaction, src),
  DoCommit: ({ body }) => participant.commit(body.transaction),
  DoAbort: ({ body }) => participant.abort(body.transaction),
};

readline.createInterface({ input: process.stdin }).on("line", (line) => {
  const message = JSON.parse(line);
  const { type, in_reply_to } = message.body;
  if (calls.has(in_reply_to)) {
    calls.get(in_reply_to)(message.body);
    calls.delete(in_reply_to);
  } else {
    handlers[type](message);
  }
});
