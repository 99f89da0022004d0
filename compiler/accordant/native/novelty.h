/* A search for deep violations: short random executions from an archive of novel states. This text
   follows steps.h, the actions, and the tables `cells`, `arity` and `kinds` of source.py.

   A *view* is a few variables, as a hash that ignores the names of nodes and of opaque values. The
   archive has one state for each value of each view: the one that was reached with the fewest ordered
   values, and then with the fewest steps (Ecoffet and others, First Return, Then Explore, 2021).

   The first variables of a view are those of its *partition*. Their values divide the archive into
   *groups*, which share the time however many states they have. So one rare combination of logs
   gets as much as a common one, and the view's other variables supply the intermediate states from
   one group to the next (Lipovetzky and Geffner, Best-First Width Search, 2017).

   It visits some reachable states and says nothing about the others. */
#pragma GCC optimize("O2")

#define PARTITIONS 4                            /* novelty.py chooses views of this shape */
#define VIEWS 16                                /* view v belongs to partition v % PARTITIONS */
#define COARSE 3                                /* variables of a partition */
#define FINE 5                                  /* variables of a view, including those */

#define ENTRIES (1 << 19)                       /* of the archive at most; its table has twice as many */
#define GROUPS (1 << 12)                        /* of a partition at most; likewise */
#define ROOM (1 << 23)                          /* words for the tree of steps */
#define LENGTH 8                                /* steps without novelty that end an execution */
#define TOURNAMENT 4                            /* candidates for a group, and for a state in it */
#define REPLY 4                                 /* doublings of a handler's weight by a new message */

/* The meaning of a bit of the state. `values` has a byte for each ordered sort, with a bit for each
   value after the first, up to the greatest that is mentioned; `row` is the same without the value
   of a function. Node 0 stands for no node. */
typedef struct { u64 key, values, row; u32 symbol, node; } Fact;

/* States are stored as a tree of steps, each with the bits that it flips. The root is the initial
   state. `values`: of all facts on the way. `starts`: how many executions have started here. */
typedef struct { u32 word; u64 bits; } __attribute__((packed)) Flip;
typedef struct { u64 values; u32 before, depth, action, starts, count; Flip flips[]; } Step;

typedef struct { u32 key, step, cost, depth; } Entry;
typedef struct { u64 key; u32 starts, cost, count, room, *entries; } Group;
typedef struct { Group table[2 * GROUPS], *groups[GROUPS]; u32 count; } Partition;

u64 asked[ACTIONS + 1][CW];

static struct {
    Worker *worker;
    Fact **facts;                               /* by word; described when first needed */
    u64 sums[SYMBOLS + 1][NODES];               /* of the keys of the present state's visible facts */
    u64 visible, shown[VIEWS];                  /* the rows that views show; each view's symbols */
    const u32 (*views)[FINE];                   /* the number SYMBOLS stands for no variable */
    Entry *archive;
    Partition *partitions;
    u64 *tree, steps;
    u32 longest, entries;
    u32 at, end;                                /* at: the step that led to the present state */
    u32 weight[FUNCTIONS], live[FUNCTIONS];     /* live: the present weight; 0 if it has no step */
    int claim;
    double until;
} N;

#define STEP(at) ((Step *)(N.tree + (at)))
#define ROOT 1
#define BIT_OF(symbol) (1ull << (symbol) % 64)

INLINE u32 below(u32 count) {
    return (scrambled(N.worker->random += 0x9E3779B97F4A7C15ull) >> 32) * count >> 32;
}

INLINE u32 cost_of(u32 at) { return __builtin_popcountll(STEP(at)->values); }

/* --- the present state ----------------------------------------------------------------------- */

/* A column is `about` the number of its role's first node, OPAQUE values, or ordered sort n if it is
   OPAQUE - 1 - n. A fact belongs to the first node in it, and others are just "another node". */
static Fact describe(u32 symbol, u32 offset) {
    const Cells *of = cells + symbol;
    Fact fact = {scrambled(((u64)symbol + 1 << 32) + offset % of->width), 0, 0, symbol, 0};
    for (u32 k = 0; k < of->columns; k++) {
        u32 place = offset / of->width / of->strides[k] % of->sizes[k];
        int about = of->about[k];
        if (about > 0 && !fact.node) fact.node = (about + place) % NODES;
        if (about > 0) place = about + place == fact.node;
        if (about == OPAQUE) place = 0;
        if (about < OPAQUE)
            fact.values |= (1ull << (place < 8 ? place : 8)) - 1 << (OPAQUE - 1 - about) % 8 * 8;
        if (k < arity[symbol]) fact.row = fact.values;
        fact.key = scrambled(fact.key + place + 1);
    }
    return fact;
}

static const Fact *facts_of(u32 i) {
    if (N.facts[i]) return N.facts[i];
    Fact *facts = N.facts[i] = calloc(64, sizeof(Fact));
    if (!facts) longjmp(N.worker->late, 1);
    for (u32 c = 0; c < SYMBOLS; c++) {
        u32 start = cells[c].start, end = start + cells[c].rows * cells[c].width;
        for (u32 at = start > i * 64 ? start : i * 64; at < end && at < i * 64 + 64; at++)
            facts[at % 64] = describe(c, at - start);
    }
    return facts;
}

static void flip(Worker *w, const Step *step) {
    for (const Flip *f = step->flips; f < step->flips + step->count; f++) {
        u64 x = w->s[f->word] ^ f->bits;
        set_word(w->s, f->word, x), set_word(w->t, f->word, x), add_word(&w->held, f->word);
    }
}

/* Account for bits of a word that have just been flipped; return their symbols. */
static u64 count_facts(Worker *w, u32 i, u64 bits, u64 *values) {
    u64 symbols = 0;
    for (const Fact *facts = bits ? facts_of(i) : 0; bits; bits &= bits - 1) {
        const Fact *fact = facts + FIRST(bits);
        if (!(fact->row & ~N.visible))
            N.sums[fact->symbol][fact->node] += w->s[i] & bits & -bits ? fact->key : -fact->key;
        *values |= fact->values, symbols |= BIT_OF(fact->symbol);
    }
    return symbols;
}

/* Make the state after a step the present one; after step 0 all bits are zero. */
static void go_to(Worker *w, u32 at) {
    u64 values = 0;
    undo(w, w->t);
    EACH_WORD(i, &w->held) set_word(w->s, i, 0), set_word(w->t, i, 0);
    no_words(&w->held);
    for (N.at = at; at; at = STEP(at)->before) flip(w, STEP(at));
    memset(N.sums, 0, sizeof N.sums);
    EACH_WORD(i, &w->held) count_facts(w, i, w->s[i], &values);
}

/* --- steps ----------------------------------------------------------------------------------- */

void look_at_clock(Worker *w) { if (w->ticks > w->quota || seconds() > N.until) longjmp(w->late, 1); }

void note_limit(u64 why) {}

void left_range(Worker *w, u64 *t) { undo(w, t), tick(w); }

void broken(Worker *w, u64 print, u32 claim) { N.claim = claim, longjmp(w->late, 1); }

/* Of the steps that change the state, each is in the end the one after the tree with equal chance. */
void successor(Worker *w, u64 *t, u32 action) {
    u64 changed = 0;
    EACH_WORD(i, &w->dirty) changed |= t[i] ^ w->s[i];
    if (changed && !below(++w->seen)) {
        Step *step = STEP(N.end);
        step->action = action, step->count = 0;
        EACH_WORD(i, &w->dirty)
            if (t[i] != w->s[i]) step->flips[step->count++] = (Flip){i, t[i] ^ w->s[i]};
    }
    left_range(w, t);
}

/* Take the step after the tree, and add it; return the symbols that it changes. */
static u64 append(Worker *w) {
    Step *step = STEP(N.end);
    u64 changed = 0;
    step->before = N.at, step->starts = 0;
    step->depth = N.at ? STEP(N.at)->depth + 1 : 0, step->values = N.at ? STEP(N.at)->values : 0;
    flip(w, step);
    for (u32 k = 0; k < step->count; k++)
        changed |= count_facts(w, step->flips[k].word, step->flips[k].bits, &step->values);
    N.at = N.end, N.end += (sizeof(Step) + step->count * sizeof(Flip) + 7) / 8;
    return changed;
}

/* Take a random step; return the symbols that it changes, 0 if there is none. The handlers of what it
   sends are likely to be next, so that a request and its replies tend to be taken together. */
static u64 take_step(Worker *w) {
    for (w->seen = 0; !w->seen;) {
        u32 sum = 0, f = 0;
        for (u32 i = 0; i < FUNCTIONS; i++) sum += N.live[i];
        if (!sum) return 0;
        for (Int at = below(sum); (at -= N.live[f]) >= 0;) f++;
        w->action = actions[f].number;
        actions[f].take(w);
        N.live[f] = 0;
    }
    u64 changed = append(w);
    for (u32 f = 0; f < FUNCTIONS; f++) {
        const Kind *kind = kinds + actions[f].number;
        if (kind->reads & changed) N.live[f] = N.weight[f] << (kind->receives & changed ? REPLY : 0);
    }
    judge(w, w->s, 0, asked[w->action]);
    return changed;
}

/* --- the archive ----------------------------------------------------------------------------- */

/* The present value of the first `count` variables of a view. */
INLINE u64 view_hash(u32 view, u32 count) {
    u64 key = 0;
    for (u32 node = 0; node < NODES; node++) {
        u64 sum = 0;
        for (u32 k = 0; k < count; k++) sum += N.sums[N.views[view][k]][node];
        key += scrambled(sum);
    }
    return key;
}

/* Put an entry for the present state into its group; into any, if there are too many. */
static void enlist(u32 view, u32 entry) {
    Partition *p = N.partitions + view % PARTITIONS;
    u64 key = view_hash(view, COARSE) | 1;
    u32 i = key / 2 % (2 * GROUPS);
    while (p->table[i].key && p->table[i].key != key) i = (i + 1) % (2 * GROUPS);
    Group *group = p->table[i].key || p->count < GROUPS ? p->table + i : p->groups[below(GROUPS)];
    if (!group->key) group->key = key, group->cost = 64, p->groups[p->count++] = group;
    if (group->cost > cost_of(N.at)) group->cost = cost_of(N.at);
    if (group->count == group->room) {
        u32 *more = realloc(group->entries, (group->room = 2 * group->room + 8) * sizeof(u32));
        if (!more) longjmp(N.worker->late, 1);
        group->entries = more;
    }
    group->entries[group->count++] = entry;
}

enum { KNOWN, SHORTER, NOVEL };

/* Offer the present state to the views that show one of the `changed` symbols. */
static int offer(u64 changed) {
    int result = KNOWN;
    u32 cost = cost_of(N.at), depth = STEP(N.at)->depth;
    u64 values[VIEWS];
    for (u32 view = 0; view < VIEWS; view++) {
        if (!(N.shown[view] & changed)) continue;
        values[view] = scrambled(view_hash(view, FINE) + view);
        __builtin_prefetch(N.archive + values[view] % (2 * ENTRIES));
    }
    for (u32 view = 0; view < VIEWS; view++) {
        if (!(N.shown[view] & changed)) continue;
        u32 i = values[view] % (2 * ENTRIES), key = values[view] >> 32;
        while (N.archive[i].step && N.archive[i].key != key) i = (i + 1) % (2 * ENTRIES);
        Entry *old = N.archive + i;
        if (!old->step || cost < old->cost) {
            enlist(view, i);
            N.entries += !old->step, result = NOVEL;
        } else if (cost == old->cost && depth < old->depth) {
            if (result == KNOWN) result = SHORTER;
        } else continue;
        *old = (Entry){key, N.at, cost, depth};
    }
    return result;
}

/* Less is better: few executions so far, and few ordered values used up. */
INLINE double score(u32 starts, u32 doublings) { return (starts + 1.0) * (1ull << (doublings < 63 ? doublings : 63)); }

/* Return the step after which the next execution starts. */
static u32 choose(void) {
    const Partition *p = N.partitions + below(PARTITIONS);
    Group *group = 0;
    u32 best = 0;
    for (u32 i = 0; i < TOURNAMENT; i++) {
        Group *other = p->groups[below(p->count)];
        if (!group || score(other->starts, other->cost * 3 / 2) < score(group->starts, group->cost * 3 / 2))
            group = other;
    }
    for (u32 i = 0; i < TOURNAMENT; i++) {
        u32 at = N.archive[group->entries[below(group->count)]].step;
        if (!best || score(STEP(at)->starts, 2 * cost_of(at)) < score(STEP(best)->starts, 2 * cost_of(best)))
            best = at;
    }
    group->starts++, STEP(best)->starts++;
    return best;
}

INLINE int has_room(void) { return N.end < ROOM && N.entries < ENTRIES; }

/* Take one execution, with its own weights of the actions. Only its archived part stays in the tree. */
static void execute(Worker *w) {
    go_to(w, choose());
    for (u32 f = 0; f < FUNCTIONS; f++)
        N.live[f] = N.weight[f] = 1 << 7 >> below(4) >> 2 * kinds[actions[f].number].rarity;
    u32 kept = N.end;
    for (u32 left = LENGTH; N.steps++, left-- && has_room() && STEP(N.at)->depth < N.longest;) {
        u64 changed = take_step(w);
        if (!changed) break;
        int result = offer(changed);
        if (result != KNOWN) kept = N.end;
        if (result == NOVEL) left = LENGTH;
    }
    N.end = kept;
    tick(w);
}

/* --- what is asked from outside -------------------------------------------------------------- */

/* Give back all memory of the last search. */
void end(void) {
    for (u32 p = 0; N.partitions && p < PARTITIONS; p++)
        for (u32 i = 0; i < N.partitions[p].count; i++) free(N.partitions[p].groups[i]->entries);
    for (u32 i = 0; N.facts && i < W; i++) free(N.facts[i]);
    if (N.worker) free_pool(&N.worker->pool);
    free(N.worker), free(N.facts), free(N.archive), free(N.partitions), free(N.tree);
    memset(&N, 0, sizeof N);
}

/* Search with a new archive, for so many steps, ticks or seconds, among executions of up to `longest`
   steps. Return the number of a violated one of the `claims` (a bit for each), or -1. Call `end`
   afterwards. */
int search(u64 seed, const u32 (*views)[FINE], u64 visible, const u64 *claims, u32 longest,
           u64 steps, u64 ticks, double time) {
    Worker *w = N.worker = calloc(1, sizeof(Worker));
    N.facts = calloc(W, sizeof(Fact *)), N.tree = malloc((ROOM + 4ull * W + 16) * 8);
    N.archive = calloc(2 * ENTRIES, sizeof(Entry)), N.partitions = calloc(PARTITIONS, sizeof(Partition));
    if (!w || !N.facts || !N.tree || !N.archive || !N.partitions) return -1;
    w->random = scrambled(seed), w->quota = ticks;
    N.longest = longest, N.views = views, N.visible = visible, N.until = seconds() + time, N.claim = -1;
    for (u32 view = 0; view < VIEWS; view++)
        for (u32 k = 0; k < FINE; k++) N.shown[view] |= BIT_OF(views[view][k]);
    for (u32 a = 0; a <= ACTIONS; a++)
        for (u32 i = 0; i < CW; i++) asked[a][i] = touches[a][i] & claims[i];
    if (setjmp(w->late)) return N.claim;
    Step *root = STEP(N.end = ROOT);
    root->count = 0;
    for (u32 i = 0; i < W; i++)
        if (first_state[i]) root->flips[root->count++] = (Flip){i, first_state[i]};
    append(w), offer(~0ull);
    judge(w, w->s, 0, asked[ACTIONS]);
    while (N.steps < steps && has_room()) execute(w);
    return -1;
}

/* What the last search has done. */
u64 steps_taken(void) { return N.steps; }
u64 ticks_taken(void) { return N.worker ? N.worker->ticks : 0; }

/* After a violation: the number of steps to it, and the action of an assertion that fails there. */
u32 depth(void) { return STEP(N.at)->depth; }
u32 last_action(void) { return N.worker->action; }

/* Write the state after so many of these steps to `to`, which is zero; return the last one's action. */
u32 state_after(u32 steps, u64 *to) {
    u32 last = N.at;
    while (STEP(last)->depth > steps) last = STEP(last)->before;
    for (u32 at = last; at; at = STEP(at)->before)
        for (u32 k = 0; k < STEP(at)->count; k++) to[STEP(at)->flips[k].word] ^= STEP(at)->flips[k].bits;
    return STEP(last)->action;
}
