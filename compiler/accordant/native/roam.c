/* Samples of reachable states for inference: random walks (`roam`), and novelty search (`discover`).

   Each value has a bit of its own. This text follows steps.h and roam.h. Unlike novelty.h, it is
   compiled once for all instances, and is given their actions and the size of their states.

   A uniform walk uses up the ballots of a small instance before one is finished, and all nodes soon
   know everything. So each walk has its own configuration, as in swarm testing (Groce and others,
   2012): a weight for each action, and bits of the state that are frozen, as if nodes were slow or
   cut off. `discover` starts walks from novel states, in which a step has set a bit while some other
   bit had a value that it never had then. This is novelty of width 2, and later 3 (Lipovetzky and
   Geffner, Width and Serialization of Classical Planning Problems, 2012). */
#pragma GCC optimize("O2")

#define CELLS (1 << 22)                         /* beyond 64 MiB changes share rows of `novelty` */
#define STEP 512                                /* words that take as long to compare as one step */
#define SUCCESSOR 16                            /* and as one possible step */
#define PARKING 64                              /* the weight of choosing other groups, over 2^10 */
#define TURNS 16                                /* how often that may happen before one step */
#define LONGER(r) (r->groups ? 3 : 1)           /* a call takes more steps than a message */
#define ROUND 20000                             /* steps between checks of how many states were novel */

/* A function of an action. `reads`: the bits of the state on which its steps depend. `rarity`: 0 if
   it continues something, 1 if it begins something, 2 for a fault. */
typedef struct { Template take; const Int *constants; const u64 *reads; u64 rarity; } Function;
/* `group`: for each of `groups` the bits of a task, or of delayed calls. They are frozen together. */
typedef struct { const Function *function; u64 functions, words; const u64 *group; u64 groups; } Instance;
typedef struct { u64 ever, always; } Set;       /* bits that were set; a row has a checksum, then the words */

typedef struct {
    Walker walker;
    const Function *function;
    const u64 *group;
    u32 functions, words, groups;
    u64 parked[W];                              /* the bits of the groups that are frozen */
    u32 *weight, *live;                         /* live: the weight, or 0 while it is known to have no step */
    u64 sum;                                    /* of `live` */
    struct { u64 seed; u32 power; } swarm;      /* one of 2^power bits is frozen, or none */
    struct { u64 seed, bits; } frozen[W];
    struct { u32 count, word[W]; u8 has[W]; } used; /* all other words of the state are zero */
    struct Change { u32 count, word[W]; u64 bits[W]; } changes[2], *change, *spare; /* the bits that a step flips */
    Set *novelty;                               /* a row for each change; see `record` */
    u64 rows, compared;                         /* compared: words in `record`, and other work in that unit */
    u64 context[W];                             /* a change has a further row for each of these bits */
} Run;

#define WORKER (r->walker.worker)

INLINE u64 some_bits(Run *r) { return scrambled(WORKER.random += 0x9E3779B97F4A7C15ull); }
INLINE u32 below(Run *r, u32 count) { return (some_bits(r) >> 32) * count >> 32; }

/* The bits of a word that no step changes. */
INLINE u64 frozen(Run *r, u32 i) {
    if (r->frozen[i].seed != r->swarm.seed) {
        u64 all = r->swarm.power ? ~0ull : 0;
        for (u32 j = 0; j < r->swarm.power; j++) all &= scrambled(r->swarm.seed + 8 * i + j);
        r->frozen[i].seed = r->swarm.seed, r->frozen[i].bits = all;
    }
    return r->frozen[i].bits;
}

INLINE void use(Run *r, u32 i) {
    if (!r->used.has[i]) r->used.has[i] = 1, r->used.word[r->used.count++] = i;
}

/* Offer a successor. Reservoir sampling chooses uniformly among those that change no frozen bit. */
static void possible(Worker *w) {
    Run *r = (Run *)w;
    struct Change *c = r->spare;
    u32 count = 0;
    u64 hindered = 0;
    r->compared += SUCCESSOR;
    while (w->dirty.count) {
        u32 i = w->dirty.at[--w->dirty.count];
        u64 bits = w->t[i] ^ w->s[i];
        w->dirty.bits[i >> 6] = 0, w->t[i] = w->s[i];
        c->word[count] = i, c->bits[count] = bits, count += bits != 0;
        hindered |= bits & (frozen(r, i) | r->parked[i]);
    }
    if (!count || hindered || below(r, ++w->seen)) return;
    c->count = count, r->spare = r->change, r->change = c;
}

static Run *open_run(const Instance *instance, u64 seed) {
    Run *r = calloc(1, sizeof *r + 2 * sizeof(u32) * instance->functions);
    if (!r) return 0;
    r->function = instance->function, r->functions = instance->functions, r->words = instance->words;
    r->group = instance->group, r->groups = instance->groups;
    r->weight = (u32 *)(r + 1), r->live = r->weight + r->functions;
    r->change = r->changes, r->spare = r->changes + 1;
    r->walker.successor = possible, WORKER.random = scrambled(seed);
    return r;
}

static void close_run(Run *r) { free_pool(&WORKER.pool), free(r->novelty), free(r); }

/* A race has one task wait while others run from start to end. So some groups are frozen for a while,
   and in one execution the same ones are frozen most of the time. */
static void park(Run *r) {
    memset(r->parked, 0, r->words * 8);
    for (u32 g = 0; g < r->groups; g++)
        if (below(r, 2 << scrambled(r->swarm.seed ^ g) % 3))
            for (u32 i = 0; i < r->words; i++) r->parked[i] |= r->group[(u64)g * r->words + i];
    r->sum = 0;
    for (u32 i = 0; i < r->functions; i++) r->sum += r->live[i] = r->weight[i];
}

/* A task needs each of a long chain of steps, so none of those is rare, and faults are. */
static void configure_tasks(Run *r, u32 calm) {
    if (below(r, 8)) r->swarm.power = 0;
    for (u32 i = 0; i < r->functions; i++) {
        u32 rarity = r->function[i].rarity, halved = rarity ? below(r, below(r, 4) ? 3 : 8) : 0;
        r->weight[i] = 1 << 19 >> (halved + (rarity > 1) * (3 + calm));
    }
    park(r);
}

static void configure(Run *r) {
    u32 calm = below(r, 5);
    r->swarm.seed = some_bits(r), r->swarm.power = below(r, 4) ? 2 + below(r, 4) : 0;
    if (r->groups) {
        configure_tasks(r, calm);
        return;
    }
    r->sum = 0;
    for (u32 i = 0; i < r->functions; i++) {
        u64 x = some_bits(r);
        u32 rare = (x & 0xffff) * 3 >> 16 ? 3 : 12;
        u32 halved = ((x >> 32) * rare >> 32) + calm * r->function[i].rarity;
        r->sum += r->live[i] = r->weight[i] = 1 << 19 >> halved;
    }
}

static void begin_in(Run *r, const u64 *state) {
    memcpy(WORKER.s, state, r->words * 8), memcpy(WORKER.t, state, r->words * 8);
    while (r->used.count) r->used.has[r->used.word[--r->used.count]] = 0;
    for (u32 i = 0; i < r->words; i++)
        if (state[i]) use(r, i);
    configure(r);
}

/* Take one random step, if there is one that changes the state. A function without one is not asked
   again until something changes that it reads. */
static int step(Run *r) {
    u32 *live = r->live;
    u32 turns = r->groups ? TURNS : 0;
    for (WORKER.seen = 0;;) {
        if (turns && below(r, (r->sum >> 10) + PARKING) < PARKING) park(r), turns--;
        if (!r->sum) return 0;
        u32 i = 0;
        for (Int at = (some_bits(r) >> 32) * r->sum >> 32; (at -= live[i]) >= 0;) i++;
        r->function[i].take(&WORKER, r->function[i].constants);
        if (WORKER.seen) break;
        r->sum -= live[i], live[i] = 0;
    }
    const struct Change *c = r->change;
    for (u32 k = 0; k < c->count; k++) {
        u32 j = c->word[k];
        u64 bits = c->bits[k], sum = 0;
        use(r, j), WORKER.t[j] = WORKER.s[j] ^= bits;
        for (u32 i = 0; i < r->functions; i++)
            sum += live[i] |= r->weight[i] & -(u32)((r->function[i].reads[j] & bits) != 0);
        r->sum = sum;
    }
    return 1;
}

/* Record the state in a change's row; not zero if some bit is set, or clear, for the first time. Most
   words are zero, so a sum over the others shows whether a bit that was always set is now clear. */
INLINE u64 record(Run *r, u64 number) {
    Set *row = r->novelty + (number < r->rows ? number : number % r->rows) * (r->words + 1), *set = row + 1;
    u64 fresh = 0, sum = 1, before = row->ever, first = before ? 0 : ~0ull;
    r->compared += r->used.count;
    for (u32 k = 0, count = r->used.count; k < count; k++) {
        u64 j = r->used.word[k], s = WORKER.s[j];
        fresh |= s & ~set[j].ever, set[j].ever |= s;
        sum += set[j].always = (set[j].always | first) & s;
    }
    for (u32 j = 0; before && sum != before && j < r->words; j++)
        if (set[j].always && !r->used.has[j]) set[j].always = 0;
    row->ever = sum;
    return fresh | (sum ^ before);
}

/* Whether the last step has led to a novel state. */
static int is_novel(Run *r) {
    const struct Change *c = r->change;
    u64 fresh = 0;
    for (u32 k = 0; k < c->count; k++)
        for (u64 some = c->bits[k] & WORKER.s[c->word[k]]; some; some &= some - 1) {
            u64 i = c->word[k] * 64 + FIRST(some);
            fresh |= record(r, i);
            for (u32 n = 0; n < r->used.count; n++)
                for (u64 j = r->used.word[n], other = r->context[j] & WORKER.s[j]; other; other &= other - 1)
                    fresh |= record(r, i + 64ull * r->words * (1 + j * 64 + FIRST(other)));
        }
    return fresh != 0;
}

/* Add bits to the context of changes; return whether there were any left. */
static int widen(Run *r, int times) {
    for (u32 i = 0; i < r->words; i++) r->context[i] |= times >= 3 ? ~0ull : some_bits(r) & some_bits(r);
    return times <= 3;
}

/* Add novel states to the `count` of `states`, for so many `steps` or until few are novel; return the
   new count. Once there is no more `room`, they replace random ones, but not those that were given. */
u64 discover(const Instance *instance, u64 seed, u64 *states, u64 count, u64 room, u64 steps) {
    Run *r = open_run(instance, seed);
    if (!r) return count;
    u64 words = r->words, given = count, found = 0;
    r->rows = CELLS / words, r->novelty = calloc(r->rows * (words + 1), sizeof(Set));
    u32 *depths = calloc(room, sizeof(u32));    /* each state's depth; steps use up ordered values */
    for (u64 taken = 0, next = ROUND, widened = 0; r->novelty && depths && taken + r->compared / STEP < steps; taken++) {
        if (taken >= next) {
            if (found < ROUND / 200 && !widen(r, widened++) && found < 4) break;
            found = 0, next += ROUND;
        }
        int far = !below(r, 32);
        u32 from = below(r, far ? given : count), other = below(r, count);
        if (depths[other] < depths[from]) from = other;
        u32 depth = depths[from];
        begin_in(r, states + from * words);
        for (u32 left = 1 + below(r, (far ? 64 : 12) * LONGER(r)); left && step(r); left--, taken++, depth++) {
            if (!is_novel(r)) continue;
            u64 to = count < room ? count++ : given + below(r, room - given);
            memcpy(states + to * words, WORKER.s, words * 8);
            depths[to] = depth, found++;
        }
    }
    free(depths), close_run(r);
    return count;
}

/* Take executions from the `count` states of `starts`, of up to `steps` steps each, and put one of
   `every` states into `to`, until there are `room`; return how many there are. */
u64 roam(const Instance *instance, u64 seed, const u64 *starts, u64 count, u32 steps, u32 every, u64 *to, u64 room) {
    Run *r = open_run(instance, seed);
    if (!r) return 0;
    u64 words = r->words, found = 0;
    for (u64 tries = 0; tries < room && found < room; tries++) {
        begin_in(r, starts + below(r, count) * words);
        for (u32 left = 1 + below(r, steps * LONGER(r)); left && found < room && step(r); left--)
            if (!below(r, every)) memcpy(to + found++ * words, WORKER.s, words * 8);
    }
    close_run(r);
    return found;
}

/* Transpose `count` bits of the states, from the bit `first` on. Each gets a row of `size` bytes that
   says in which states it is set. */
void gather(const Instance *instance, const u64 *states, u64 number, u32 first, u32 count, u8 *to, u64 size) {
    for (u64 i = 0; i < number; i++)
        for (u32 j = first; (j = next_bit(states + i * instance->words, j, first + count)) < first + count; j++)
            to[(j - first) * size + i / 8] |= 1 << i % 8;
}
