/* Novelty search for states from which fair steps miss a goal. This text follows novelty.h.

   After each walk that ends where the goal is owed, a *probe* takes only fair steps. If the goal stays
   owed, the search stops as if its first claim were violated, and can be continued. That is only a
   candidate: probe.py looks for a fair cycle there.

   The model's last action is no step of the spec. It notes for which values the goal is owed. */

#define PROBE 100                               /* the most steps of a probe */
#define SIGNATURES 1024
#define NOTE (ACTIONS - 1)

/* See stalls.py. `fair`: by function. The masks are states: the bits of the note, those among them that
   say that the goal is owed, and those of the messages that may be lost. */
typedef struct { const u8 *fair; const u64 *noted, *owed, *losable; u32 patience; } Goal;

static Goal goal;
static u32 probe_start, candidates[SIGNATURES];

/* Add a step that flips the first `count` of the walker's flips, if there are any. */
static u64 add_step(Walker *r, u32 action) {
    if (!r->count) return 0;
    r->worker.action = action;
    flip(&r->worker, r->flips, r->count);
    return append(r);
}

static u64 after_step(Walker *r) {
    r->count = r->worker.seen = 0;
    for (u32 f = FUNCTIONS; f-- && actions[f].number == NOTE;) call(r, f);
    for (u32 k = 0; k < r->count; k++) r->flips[k].bits &= goal.noted[r->flips[k].word];
    return add_step(r, NOTE);
}

static int is_owed(const Worker *w) {
    EACH_WORD(i, &w->held) if (w->s[i] & goal.owed[i]) return 1;
    return 0;
}

/* A fair execution need not deliver what is in flight, unless it is sent again. */
static void lose_messages(Walker *r) {
    const Worker *w = &r->worker;
    r->count = 0;
    EACH_WORD(i, &w->held)
        if (w->s[i] & goal.losable[i]) r->flips[r->count++] = (Flip){i, w->s[i] & goal.losable[i]};
    add_step(r, ACTIONS);
}

/* Most false candidates are alike, as when the terms have run out. So of those that have used the same
   ordered values and end in the same actions, only the first, second, fourth, and so on count. */
static int is_due(u64 last_actions) {
    u32 count = ++candidates[scrambled(scrambled(last_actions) + STEP(N.at)->values) % SIGNATURES];
    return !(count & (count - 1));
}

static void after_walk(Walker *r) {
    if (is_full() || !is_owed(&r->worker)) return;
    probe_start = STEP(N.at)->depth;
    if (below(r, 2)) lose_messages(r);
    for (u32 f = 0; f < FUNCTIONS; f++) r->weight[f] = goal.fair[f] << 16;
    enable_all(r);
    u64 last_actions = 0;
    u32 taken = 0, met = 0;
    for (; taken < PROBE && !is_full() && step(r); taken++) {
        if (taken >= PROBE / 2) last_actions |= BIT_OF(r->worker.action);
        append(r), after_step(r);
        met = is_owed(&r->worker) ? 0 : met + 1;
        if (met > goal.patience) return;
    }
    if ((taken == PROBE || !met) && is_due(last_actions)) broken(&r->worker, 0, 0);
}

void set_goal(const Goal *given) { goal = *given; }

/* The number of steps before the last probe. */
u32 steps_before_probe(void) { return probe_start; }
