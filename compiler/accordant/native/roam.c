/* Samples of reachable states for inference: random walks (`roam`), and novelty search (`discover`).
   This text follows walk.h. It is compiled once, for all instances. Each value has a bit of its own.

   `discover` starts walks from novel states, in which a step has set a bit while some other bit had a
   value that it never had then. This is novelty of width 2, and later 3 (Lipovetzky and Geffner, Width
   and Serialization of Classical Planning Problems, 2012). */

#define CELLS (1 << 22)                         /* beyond 64 MiB changes share rows of the table */
#define STEP 512                                /* words that take as long to compare as one step */
#define SUCCESSOR 16                            /* and as one successor */
#define LONGER(r) (r->instance.groups ? 3 : 1)  /* a call takes more steps than a message */
#define ROUND 20000                             /* steps between checks of how many states were novel */

typedef struct { u64 ever, always; } Set;       /* bits that were set; a row has a checksum, then the words */

/* The novelty table has a row for each bit that a step sets, and a further one for each bit of
   `context` that is then set. `compared`: words in `record`. */
typedef struct { Set *sets; u64 *context, rows, compared; } Table;

/* `code` has the address of each function's template, and that of its constants. */
INLINE void call(Walker *r, u32 function) {
    const u64 *code = r->instance.code + 2 * function;
    ((void (*)(Worker *, const Int *))code[0])(&r->worker, (const Int *)code[1]);
}

/* Draw a configuration. A task needs each of a long chain of steps, so none of those is rare. */
static void configure(Walker *r) {
    u32 damping = below(r, 5), tasks = r->instance.groups;
    r->swarm.seed = random_bits(r), r->swarm.power = below(r, 4) ? 2 + below(r, 4) : 0;
    if (tasks && below(r, 8)) r->swarm.power = 0;
    for (u32 f = 0; f < r->instance.functions; f++) {
        u32 rarity = r->instance.rarity[f], halvings;
        if (tasks) {
            halvings = (rarity ? below(r, below(r, 4) ? 3 : 8) : 0) + (rarity > 1) * (3 + damping);
        } else {
            u64 x = random_bits(r);
            halvings = ((x >> 32) * ((x & 0xffff) * 3 >> 16 ? 3 : 12) >> 32) + damping * rarity;
        }
        r->weight[f] = 1 << 19 >> halvings;
    }
    if (tasks) park(r);
    enable_all(r);
}

/* Record the state in a row; not zero if some bit is set, or clear, for the first time. Most words
   are zero, so a sum over the others shows whether a bit that was always set is now clear. */
INLINE u64 record(Table *table, const Worker *w, u64 words, u64 number) {
    Set *row = table->sets + (number < table->rows ? number : number % table->rows) * (words + 1), *set = row + 1;
    u64 fresh = 0, sum = 1, before = row->ever, first = before ? 0 : ~0ull;
    table->compared += w->held.count;
    EACH_WORD(j, &w->held) {
        u64 s = w->s[j];
        fresh |= s & ~set[j].ever, set[j].ever |= s;
        sum += set[j].always = (set[j].always | first) & s;
    }
    for (u32 j = 0; before && sum != before && j < words; j++)
        if (set[j].always && !has_word(&w->held, j)) set[j].always = 0;
    row->ever = sum;
    return fresh | (sum ^ before);
}

/* Whether the last step has led to a novel state. */
static int is_novel(Table *table, const Walker *r) {
    const Worker *w = &r->worker;
    u64 fresh = 0, words = r->instance.words;
    for (const Flip *f = r->flips; f < r->flips + r->count; f++)
        for (u64 some = f->bits & w->s[f->word]; some; some &= some - 1) {
            u64 i = f->word * 64 + FIRST(some);
            fresh |= record(table, w, words, i);
            EACH_WORD(j, &w->held)
                for (u64 other = table->context[j] & w->s[j]; other; other &= other - 1)
                    fresh |= record(table, w, words, i + 64 * words * (1 + j * 64 + FIRST(other)));
        }
    return fresh != 0;
}

/* Add bits to the context; return whether there were any left. */
static int widen(Table *table, Walker *r, int times) {
    for (u32 i = 0; i < r->instance.words; i++)
        table->context[i] |= times >= 3 ? ~0ull : random_bits(r) & random_bits(r);
    return times <= 3;
}

/* Add novel states to the `count` of `states`, for so many `steps` or until few are novel; return the
   new count. At the `capacity` they replace random ones, but not those that were given. */
u64 discover(const Instance *instance, u64 seed, u64 *states, u64 count, u64 capacity, u64 steps) {
    Walker *r = new_walker(instance, seed);
    u64 words = instance->words, given = count, found = 0, rows = CELLS / words;
    Table table = {calloc(rows * (words + 1), sizeof(Set)), calloc(words, 8), rows, 0};
    u32 *depths = calloc(capacity, sizeof(u32)); /* each state's depth; steps use up ordered values */
    for (u64 next = ROUND, widened = 0; r && table.sets && table.context && depths; r->steps++) {
        if (r->steps + (table.compared + SUCCESSOR * r->worker.generated) / STEP >= steps) break;
        if (r->steps >= next) {
            if (found < ROUND / 200 && !widen(&table, r, widened++) && found < 4) break;
            found = 0, next += ROUND;
        }
        int far = !below(r, 32);
        u32 from = below(r, far ? given : count), other = below(r, count);
        if (depths[other] < depths[from]) from = other;
        u32 depth = depths[from];
        start_in(r, states + from * words), configure(r);
        for (u32 left = 1 + below(r, (far ? 64 : 12) * LONGER(r)); left && step(r); left--, depth++) {
            if (!is_novel(&table, r)) continue;
            u64 to = count < capacity ? count++ : given + below(r, capacity - given);
            memcpy(states + to * words, r->worker.s, words * 8);
            depths[to] = depth, found++;
        }
    }
    free(depths), free(table.sets), free(table.context), free_walker(r);
    return count;
}

/* Take walks from the `count` states of `starts`, of up to `steps` steps each, and put one of
   `every` states into `to`, up to its `capacity`; return how many there are. */
u64 roam(const Instance *instance, u64 seed, const u64 *starts, u64 count, u32 steps, u32 every, u64 *to, u64 capacity) {
    Walker *r = new_walker(instance, seed);
    u64 words = instance->words, found = 0;
    for (u64 tries = 0; r && tries < capacity && found < capacity; tries++) {
        start_in(r, starts + below(r, count) * words), configure(r);
        for (u32 left = 1 + below(r, steps * LONGER(r)); left && found < capacity && step(r); left--)
            if (!below(r, every)) memcpy(to + found++ * words, r->worker.s, words * 8);
    }
    free_walker(r);
    return found;
}

/* Transpose `count` bits of the states, from the bit `first` on. Each gets a row of `size` bytes that
   says in which states it is set. */
void gather(const Instance *instance, const u64 *states, u64 number, u32 first, u32 count, u8 *to, u64 size) {
    for (u64 i = 0; i < number; i++)
        for (u32 j = first; (j = next_bit(states + i * instance->words, j, first + count)) < first + count; j++)
            to[(j - first) * size + i / 8] |= 1 << i % 8;
}
