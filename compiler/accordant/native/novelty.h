/* A search for deep violations: short random walks from an archive of novel states. This text
   follows the actions, the tables `cells` and `arity` of source.py, and walk.h.

   A *view* is a few variables, as a hash that ignores the names of nodes and of opaque values. The
   archive has one state for each value of each view: the one that was reached with the fewest ordered
   values, and then with the fewest steps (Ecoffet and others, First Return, Then Explore, 2021).

   The first variables of a view are those of its *partition*. Their values divide the archive into
   *groups*, which share the time however many states they have. So one rare combination of logs
   gets as much as a common one, and the view's other variables supply the intermediate states from
   one group to the next (Lipovetzky and Geffner, Best-First Width Search, 2017).

   The shortest way to a state leaves little in flight. But many bugs need a copy of a message, or a
   delayed call, that was left over long before. What is in flight only enables steps. So a search may
   *hoard*: of the states with one value of a view, it first keeps the one with most in flight.

   What it looks for is defined by the text that follows it: violations.h. It visits some
   reachable states and says nothing about the others. */

#define PARTITIONS 4                            /* novelty.py chooses views of this shape */
#define VIEWS 16                                /* view v belongs to partition v % PARTITIONS */
#define COARSE 3                                /* variables of a partition */
#define FINE 5                                  /* variables of a view, including those */

#define ENTRIES (1 << 19)                       /* of the archive at most; its table has twice as many */
#define GROUPS (1 << 12)                        /* of a partition at most; likewise */
#define TREE (1 << 23)                          /* words for the tree of steps */
#define NEVER 3                                 /* the rarity of a step that is left out; see walk.py */
#define HELD 4                                  /* that of a step that most walks leave out */
#define RELEASING 8                             /* one of so many walks takes those steps */
#define PATIENCE 4                              /* see `is_exhausted` */
#define PATIENT 5000                            /* steps that a search takes in any case */
#define TOURNAMENT 4                            /* candidates for a group, and for a state in it */
#define REPLY 4                                 /* so a request and its replies tend to stay together */

/* The meaning of a bit of the state. `values` has a byte for each ordered sort, with a bit for each
   value after the first, up to the greatest that is mentioned; `row` is the same without the value
   of a function. Node 0 stands for no node. */
typedef struct { u64 key, values, row; u32 symbol, node; } Fact;

/* States are stored as a tree of steps, each with the bits that it flips. The root is the initial
   state. `values`: of all facts on the way. `starts`: how many walks have started here. */
typedef struct { u64 values; u32 before, depth, action, starts, count; Flip flips[]; } Step;

/* See novelty.py. `hoarded`: for each partition, the symbols that count. `allowed`: the ordered values
   that a state may have, as in a fact. */
typedef struct { u64 hoarded[PARTITIONS], allowed; u32 length; } Focus;

typedef struct { u32 key, step, depth; u8 cost, hoard; } Entry;
typedef struct { u64 key; u32 starts, cost, count, capacity, *entries; } Group;
typedef struct { Group table[2 * GROUPS], *groups[GROUPS]; u32 count; } Partition;

u64 asked[ACTIONS + 1][CW];

static struct {
    Walker *walker;
    Fact **facts;                               /* by word; described when first needed */
    u64 sums[SYMBOLS + 1][NODES];               /* of the keys of the present state's visible facts */
    Focus focus;
    const u8 *kinds;                            /* by symbol: its bit in `hoarded`, or 0 */
    u32 flying[64];                             /* by such a bit: how many facts the present state has */
    u64 some, several;                          /* the bits with one fact at least, and with two */
    u64 visible, shown[VIEWS];                  /* the rows that views show; each view's symbols */
    const u32 (*views)[FINE];                   /* the number SYMBOLS stands for no variable */
    Entry *archive;
    Partition *partitions;
    u64 *tree;
    u32 max_depth, deepest, entries;
    u32 at, end, kept;                          /* at: the step that led to the present state */
    u64 grown;                                  /* the steps that were taken when the archive last grew */
    int claim;
    double until;
} N;

static u64 after_step(Walker *r);               /* returns the symbols that it has changed itself */
static void after_walk(Walker *r);

#define STEP(at) ((Step *)(N.tree + (at)))
#define ROOT 1
#define BIT_OF(symbol) (1ull << (symbol) % 64)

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
    if (!facts) longjmp(N.walker->worker.late, 1);
    for (u32 c = 0; c < SYMBOLS; c++) {
        u32 start = cells[c].start, end = start + cells[c].rows * cells[c].width;
        for (u32 at = start > i * 64 ? start : i * 64; at < end && at < i * 64 + 64; at++)
            facts[at % 64] = describe(c, at - start);
    }
    return facts;
}

INLINE void count_flying(u32 kind, int change) {
    u32 count = N.flying[kind] += change;
    N.some = (N.some & ~(1ull << kind)) | (u64)(count > 0) << kind;
    N.several = (N.several & ~(1ull << kind)) | (u64)(count > 1) << kind;
}

/* How much is in flight. More than two of a kind would mostly fill the links with equal copies. */
INLINE u32 hoard_of(u32 view) {
    u64 hoarded = N.focus.hoarded[view % PARTITIONS];
    return hoarded ? __builtin_popcountll(N.some & hoarded) + __builtin_popcountll(N.several & hoarded) : 0;
}

/* Account for bits of a word that have just been flipped; return their symbols. */
static u64 count_facts(Worker *w, u32 i, u64 bits, u64 *values) {
    u64 symbols = 0;
    for (const Fact *facts = bits ? facts_of(i) : 0; bits; bits &= bits - 1) {
        const Fact *fact = facts + FIRST(bits);
        if (!(fact->row & ~N.visible))
            N.sums[fact->symbol][fact->node] += w->s[i] & bits & -bits ? fact->key : -fact->key;
        if (N.kinds[fact->symbol]) count_flying(N.kinds[fact->symbol], w->s[i] & bits & -bits ? 1 : -1);
        *values |= fact->values, symbols |= BIT_OF(fact->symbol);
    }
    return symbols;
}

/* Make the state after a step the present one; after step 0 all bits are zero. */
static void go_to(Worker *w, u32 at) {
    u64 values = 0;
    clear(w);
    for (N.at = at; at; at = STEP(at)->before) flip(w, STEP(at)->flips, STEP(at)->count);
    memset(N.sums, 0, sizeof N.sums);
    memset(N.flying, 0, sizeof N.flying);
    N.some = N.several = 0;
    EACH_WORD(i, &w->held) count_facts(w, i, w->s[i], &values);
}

/* --- steps ----------------------------------------------------------------------------------- */

void look_at_clock(Worker *w) { if (w->ticks > w->quota || seconds() > N.until) longjmp(w->late, 1); }

void note_limit(u64 why) {}

void left_range(Worker *w, u64 *t) { undo(w, t), tick(w); }

void broken(Worker *w, u64 print, u32 claim) { N.claim = claim, longjmp(w->late, 1); }

INLINE void call(Walker *r, u32 function) {
    r->worker.action = actions[function].number, actions[function].take(&r->worker);
}

/* Add the walker's last step to the tree; return the symbols that it has changed. */
static u64 append(Walker *r) {
    Step *step = STEP(N.end);
    u64 changed = 0;
    *step = (Step){0, N.at, 0, r->worker.action, 0, r->count};
    if (N.at) step->depth = STEP(N.at)->depth + 1, step->values = STEP(N.at)->values;
    for (u32 k = 0; k < r->count; k++) {
        step->flips[k] = r->flips[k];
        changed |= count_facts(&r->worker, r->flips[k].word, r->flips[k].bits, &step->values);
    }
    N.at = N.end, N.end += (sizeof(Step) + r->count * sizeof(Flip) + 7) / 8;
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
static void add_to_group(u32 view, u32 entry) {
    Partition *p = N.partitions + view % PARTITIONS;
    u64 key = view_hash(view, COARSE) | 1;
    u32 i = key / 2 % (2 * GROUPS);
    while (p->table[i].key && p->table[i].key != key) i = (i + 1) % (2 * GROUPS);
    Group *group = p->table[i].key || p->count < GROUPS ? p->table + i : p->groups[below(N.walker, GROUPS)];
    if (!group->key) group->key = key, group->cost = 64, p->groups[p->count++] = group;
    if (group->cost > cost_of(N.at)) group->cost = cost_of(N.at);
    if (group->count == group->capacity) {
        u32 *more = realloc(group->entries, (group->capacity = 2 * group->capacity + 8) * sizeof(u32));
        if (!more) longjmp(N.walker->worker.late, 1);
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
        u32 hoard = hoard_of(view);
        if (hoard < old->hoard) continue;
        if (!old->step || hoard > old->hoard || cost < old->cost) {
            add_to_group(view, i);
            N.entries += !old->step, result = NOVEL;
        } else if (cost == old->cost && depth < old->depth) {
            if (result == KNOWN) result = SHORTER;
        } else continue;
        *old = (Entry){key, N.at, depth, cost, hoard};
    }
    return result;
}

/* Less is better: few walks so far, and few ordered values used up. */
INLINE double score(u32 starts, u32 doublings) { return (starts + 1.0) * (1ull << (doublings < 63 ? doublings : 63)); }

/* Return the step after which the next walk starts. */
static u32 choose(void) {
    const Partition *p = N.partitions + below(N.walker, PARTITIONS);
    Group *group = 0;
    u32 best = 0;
    for (u32 i = 0; i < TOURNAMENT; i++) {
        Group *other = p->groups[below(N.walker, p->count)];
        if (!group || score(other->starts, other->cost * 3 / 2) < score(group->starts, group->cost * 3 / 2))
            group = other;
    }
    for (u32 i = 0; i < TOURNAMENT; i++) {
        u32 at = N.archive[group->entries[below(N.walker, group->count)]].step;
        if (!best || score(STEP(at)->starts, 2 * cost_of(at)) < score(STEP(best)->starts, 2 * cost_of(best)))
            best = at;
    }
    group->starts++, STEP(best)->starts++;
    return best;
}

INLINE int is_full(void) { return N.end >= TREE || N.entries >= ENTRIES; }

/* Take one walk from the archive. Only its archived part stays in the tree. No single bits are frozen:
   with them, violations of 60 steps take longer to find. */
static void walk(Walker *r) {
    u32 length = N.focus.length;
    N.end = N.kept;
    go_to(&r->worker, choose());
    for (u32 f = 0; f < FUNCTIONS; f++) {
        u32 rarity = r->instance.rarity[f];
        if (rarity == HELD) rarity = below(r, RELEASING) ? NEVER : 0;
        r->weight[f] = rarity == NEVER ? 0 : 1 << 19 >> below(r, 4) >> 2 * rarity;
    }
    if (r->alone) park(r);
    enable_all(r);
    for (u32 left = length; left-- && !is_full() && STEP(N.at)->depth < N.max_depth && step(r);) {
        u64 changed = append(r);
        changed |= after_step(r);
        if (STEP(N.at)->values & ~N.focus.allowed) break;
        int result = offer(changed);
        if (result != KNOWN) N.kept = N.end;
        if (result == NOVEL) left = length;
        if (result == NOVEL && STEP(N.at)->depth > N.deepest) N.deepest = STEP(N.at)->depth;
    }
    r->steps++, after_walk(r), tick(&r->worker);
}

/* --- the interface of novelty.py ------------------------------------------------------------- */

/* Give back all memory of the last search. */
void end(void) {
    for (u32 p = 0; N.partitions && p < PARTITIONS; p++)
        for (u32 i = 0; i < N.partitions[p].count; i++) free(N.partitions[p].groups[i]->entries);
    for (u32 i = 0; N.facts && i < W; i++) free(N.facts[i]);
    free_walker(N.walker), free(N.facts), free(N.archive), free(N.partitions), free(N.tree);
    memset(&N, 0, sizeof N);
}

/* Begin a search with a new archive, for so many ticks or seconds, among executions of up to `max_depth`
   steps. `claims` has a bit for each one to check. Return whether there is memory. Call `end` afterwards. */
int begin(const Instance *instance, u64 seed, const u32 (*views)[FINE], u64 visible, const Focus *focus,
          const u8 *kinds, const u64 *claims, u32 max_depth, u64 ticks, double time) {
    Walker *r = N.walker = new_walker(instance, seed);
    N.facts = calloc(W, sizeof(Fact *)), N.tree = malloc((TREE + 8ull * W + 32) * 8);
    N.archive = calloc(2 * ENTRIES, sizeof(Entry)), N.partitions = calloc(PARTITIONS, sizeof(Partition));
    if (!r || !N.facts || !N.tree || !N.archive || !N.partitions) return 0;
    r->reply = REPLY, r->alone = instance->groups > 0, r->worker.quota = ticks, N.end = ROOT;
    N.max_depth = max_depth, N.views = views, N.visible = visible, N.until = seconds() + time;
    for (u32 view = 0; view < VIEWS; view++)
        for (u32 k = 0; k < FINE; k++) N.shown[view] |= BIT_OF(views[view][k]);
    N.focus = *focus, N.kinds = kinds;
    for (u32 view = 0; view < VIEWS; view++)
        for (u32 symbol = 0; symbol < SYMBOLS; symbol++)
            if (focus->hoarded[view % PARTITIONS] >> kinds[symbol] & 1) N.shown[view] |= BIT_OF(symbol);
    for (u32 a = 0; a <= ACTIONS; a++)
        for (u32 i = 0; i < CW; i++) asked[a][i] = touches[a][i] & claims[i];
    return 1;
}

/* Whether the archive has not grown for most of the search. */
int is_exhausted(void) { return N.walker && N.walker->steps >= PATIENCE * N.grown + PATIENT; }

/* Continue until the search has taken so many steps in all. Return the number of a violated claim, or -1. */
int run(u64 steps) {
    Walker *r = N.walker;
    N.claim = -1;
    if (setjmp(r->worker.late)) return N.claim;
    if (!N.kept) {
        r->worker.action = ACTIONS;
        start_in(r, first_state), append(r), after_step(r), offer(~0ull);
        N.focus.allowed |= STEP(N.at)->values;
        N.kept = N.end;
    }
    while (r->steps < steps && !is_exhausted() && !is_full()) {
        u32 entries = N.entries;
        walk(r);
        if (N.entries > entries) N.grown = r->steps;
    }
    return -1;
}

/* What the present search has done. */
u64 steps_taken(void) { return N.walker ? N.walker->steps : 0; }
u64 ticks_taken(void) { return N.walker ? N.walker->worker.ticks : 0; }
u32 deepest(void) { return N.deepest; }

/* After a violation: the number of steps to it, and the action of an assertion that fails there. */
u32 depth(void) { return STEP(N.at)->depth; }
u32 last_action(void) { return N.walker->worker.action; }

/* Write the state after so many of these steps to `to`, which is zero; return the last one's action. */
u32 state_after(u32 steps, u64 *to) {
    u32 last = N.at;
    while (STEP(last)->depth > steps) last = STEP(last)->before;
    for (u32 at = last; at; at = STEP(at)->before)
        for (u32 k = 0; k < STEP(at)->count; k++) to[STEP(at)->flips[k].word] ^= STEP(at)->flips[k].bits;
    return STEP(last)->action;
}
