/* Random walks over the states of an instance. This text follows steps.h. roam.c configures each walk,
   and chooses where it starts and which states are kept as samples for inference.

   A uniform walk uses up the ballots of a small instance before one is finished, and all nodes soon
   know everything. So each walk has its own configuration, as in swarm testing (Groce and others,
   2012): a weight for each action, and bits of the state that are frozen, as if nodes were slow or
   cut off. */
#pragma GCC optimize("O2")

#define PARKING 64                              /* the weight of parking other groups, over 2^10 */
#define PARKINGS 16                             /* how often that may happen before one step */

/* See walk.py. An action is compiled to one function or a few. `ends`: the bit after each symbol.
   `uses`: by symbol and function; 1 if it is read. */
typedef struct { u32 words, functions, groups; const u32 *ends; const u8 *uses, *rarity; const u64 *group, *code; } Instance;
typedef struct { u32 word; u64 bits; } __attribute__((packed)) Flip;

typedef struct {
    Worker worker;
    Instance instance;
    u64 steps, sum;                             /* sum: of `live` */
    u32 *weight, *live;                         /* by function; live: 0 while it is known to be disabled */
    struct { u64 seed; u32 power; } swarm;      /* one of 2^power bits is frozen, or none */
    struct { u64 seed, bits; } frozen[W];       /* cached by word */
    u64 parked[W];                              /* the bits of the groups that are frozen */
    u32 grouped, grouped_words[W];              /* the few words in which some group has a bit */
    u32 count;
    Flip flips[W];                              /* the first `count` are those of the last step */
} Walker;

INLINE void call(Walker *r, u32 function);      /* calls `successor` for each step of the function */

INLINE u64 random_bits(Walker *r) { return scrambled(r->worker.random += 0x9E3779B97F4A7C15ull); }
INLINE u32 below(Walker *r, u32 count) { return (random_bits(r) >> 32) * count >> 32; }

static Walker *new_walker(const Instance *instance, u64 seed) {
    Walker *r = calloc(1, sizeof *r + 2 * sizeof(u32) * instance->functions);
    if (!r) return 0;
    r->instance = *instance, r->weight = (u32 *)(r + 1), r->live = r->weight + instance->functions;
    r->worker.random = scrambled(seed), r->worker.successor = successor;
    for (u64 i = 0; i < instance->words; i++) {
        u64 bits = 0;
        for (u64 g = 0; g < instance->groups; g++) bits |= instance->group[g * instance->words + i];
        if (bits) r->grouped_words[r->grouped++] = i;
    }
    return r;
}

static void free_walker(Walker *r) { if (r) free_pool(&r->worker.pool), free(r); }

/* --- the present state ----------------------------------------------------------------------- */

static void clear(Worker *w) {
    EACH_WORD(i, &w->held) set_word(w->s, i, 0), set_word(w->t, i, 0);
    no_words(&w->held);
}

INLINE void flip(Worker *w, const Flip *flips, u32 count) {
    for (const Flip *f = flips; f < flips + count; f++) {
        u64 x = w->s[f->word] ^ f->bits;
        set_word(w->s, f->word, x), set_word(w->t, f->word, x), add_word(&w->held, f->word);
    }
}

/* Go to a state, as if by a step from the one whose bits are all zero. */
static void start_in(Walker *r, const u64 *state) {
    r->count = 0;
    for (u32 i = 0; i < r->instance.words; i++)
        if (state[i]) r->flips[r->count++] = (Flip){i, state[i]};
    clear(&r->worker), flip(&r->worker, r->flips, r->count);
}

/* --- the configuration of a walk ------------------------------------------------------------- */

static void enable_all(Walker *r) {
    r->sum = 0;
    for (u32 f = 0; f < r->instance.functions; f++) r->sum += r->live[f] = r->weight[f];
}

/* The bits of a word that no step may change. */
INLINE u64 frozen(Walker *r, u32 i) {
    if (r->frozen[i].seed != r->swarm.seed) {
        u64 all = r->swarm.power ? ~0ull : 0;
        for (u32 j = 0; j < r->swarm.power; j++) all &= scrambled(r->swarm.seed + 8 * i + j);
        r->frozen[i].seed = r->swarm.seed, r->frozen[i].bits = all;
    }
    return r->frozen[i].bits | r->parked[i];
}

/* A race has one task wait while others run from start to end. So some groups are frozen for a while,
   and in one walk the same ones are frozen most of the time. */
static void park(Walker *r) {
    u64 words = r->instance.words;
    const u32 *first = r->grouped_words, *end = first + r->grouped;
    for (const u32 *i = first; i < end; i++) r->parked[*i] = 0;
    for (u32 g = 0; g < r->instance.groups; g++)
        if (below(r, 2 << scrambled(r->swarm.seed ^ g) % 3))
            for (const u32 *i = first; i < end; i++) r->parked[*i] |= r->instance.group[g * words + *i];
}

/* --- steps ----------------------------------------------------------------------------------- */

/* Reservoir sampling: choose uniformly among the successors that change bits, but no frozen one. */
void successor(Worker *w, u64 *t, u32 action) {
    Walker *r = (Walker *)w;
    u64 changed = 0, blocked = 0;
    EACH_WORD(i, &w->dirty) changed |= t[i] ^ w->s[i], blocked |= (t[i] ^ w->s[i]) & frozen(r, i);
    if (changed && !blocked && !below(r, ++w->seen)) {
        r->count = 0;
        EACH_WORD(i, &w->dirty) if (t[i] != w->s[i]) r->flips[r->count++] = (Flip){i, t[i] ^ w->s[i]};
    }
    w->generated++, undo(w, t), tick(w);
}

/* Enable the functions that read a symbol that the last step has changed. */
static void wake(Walker *r) {
    u32 functions = r->instance.functions;
    u8 uses[functions];
    memset(uses, 0, functions);
    for (const Flip *f = r->flips; f < r->flips + r->count; f++)
        for (u64 bits = f->bits, symbol = 0; bits; symbol++) {
            while (r->instance.ends[symbol] <= f->word * 64 + FIRST(bits)) symbol++;
            for (u32 i = 0; i < functions; i++) uses[i] |= r->instance.uses[symbol * functions + i];
            u32 end = r->instance.ends[symbol] - f->word * 64;
            bits = end < 64 ? bits >> end << end : 0;
        }
    r->sum = 0;
    for (u32 i = 0; i < functions; i++)
        r->sum += r->live[i] = uses[i] ? r->weight[i] : r->live[i];
}

/* Take one random step, if there is one. A function without one is not called again until `wake`. */
static int step(Walker *r) {
    u32 parkings = r->instance.groups ? PARKINGS : 0;
    for (r->worker.seen = 0; !r->worker.seen;) {
        if (parkings && below(r, (r->sum >> 10) + PARKING) < PARKING) park(r), enable_all(r), parkings--;
        if (!r->sum) return 0;
        u32 f = 0;
        for (Int at = (random_bits(r) >> 32) * r->sum >> 32; (at -= r->live[f]) >= 0;) f++;
        call(r, f);
        r->sum -= r->live[f], r->live[f] = 0;
    }
    flip(&r->worker, r->flips, r->count), wake(r), r->steps++;
    return 1;
}
