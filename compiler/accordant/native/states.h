/* The visited set and the frontier of a parallel breadth-first search with hash compaction.

   Workers take blocks of the current level, compute each state's successors, and insert their
   fingerprints into one lock-free hash table: a slot is claimed by compare-and-swap. A slot also
   holds the parent state, so that a trace is read backwards. Among the parents on the previous level
   it keeps the least, so that the trace is the same in every run. Whole states are stored only in
   the blocks of the frontier, which spill to a file when they exceed their memory. */

#define PAIRS(n) (2 + (n) + ((n) + 1) / 2)      /* words of a sparse state of which n are not zero */
#define RECORD (SMALL ? W + 1 : SPARSE ? PAIRS(W) : W + D + 1) /* words of a state in a block at most */
#define BLOCK (RECORD * 4 > 8192 && !SPARSE ? RECORD * 4 : 8192) /* or more, for one sparse state */
#define PART (1 << 16)                          /* slots of the first table */
#define KEPT_HITS 32
#define MANY (1 << 16)                          /* ticks of a state before it may be left */
#define TAG_SHIFT 52
#define LAST_TAG 4095
#define FROM ((1ull << TAG_SHIFT) - 1)
#define APART __attribute__((aligned(128)))     /* keeps shared fields on their own cache line */

typedef struct { u64 print, from; } Slot;       /* from: the level, and the parent */
typedef struct { u64 print; u32 claim; u32 action; } Hit;
typedef u32 __attribute__((may_alias)) Number;  /* of a word, in a block */
struct Block { u64 used, size, states, at; int64_t place; u64 *data; };
typedef struct { Block **all; u64 count, size; } Blocks;

enum { SEARCH, LIST };                          /* what a worker does with the state after a step */
enum { RUNNING, DONE, HIT, MEMORY, DISK, LIMIT };

static struct {
    Slot *table, *larger; u64 mask, moved, most, limit, first;
    Blocks now, next, kept;
    u64 depth, level_states, frontier_memory;
    int64_t file_end;
    int file, keep, threads, hurry;
    double deadline;
    u64 per_state;                              /* the ticks that a state counts, besides its steps */
    Worker *workers[64];
    APART volatile int stop; int full, problem, hit;
    APART u64 count;
    APART u64 taken, in_memory;
    u64 *met, width, spread, begun, dropped, narrowed;   /* see `is_in_beam` */
    u64 limited;                                /* why steps were left out: see `note_limit` */
    u8 ran[ACTIONS + 1];                        /* whether the action has had a step */
    pthread_mutex_t lock;
    Hit hits[CLAIMS + 1][KEPT_HITS];
} E;

u64 asked[ACTIONS + 1][CW];

/* --- the table ------------------------------------------------------------------------------- */

static Slot *new_table(u64 slots) {
    Slot *table = mmap(0, slots * sizeof(Slot), PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (table == MAP_FAILED) return 0;
#ifdef MADV_HUGEPAGE
    madvise(table, slots * sizeof(Slot), MADV_HUGEPAGE);
#endif
    return table;
}

/* Call a function for each worker: in threads, if that is `worthwhile`. */
static void in_parallel(void *(*function)(void *), int worthwhile) {
    pthread_t threads[64];
    int started = 1;
    while (worthwhile && started < E.threads && !pthread_create(&threads[started], 0, function, E.workers[started]))
        started++;
    function(E.workers[0]);
    for (int i = started; i < E.threads; i++) function(E.workers[i]);
    for (int i = 1; i < started; i++) pthread_join(threads[i], 0);
}

/* Move parts of the table to one of twice the size, until none is left. */
static void *move_slots(void *unused) {
    for (u64 part; (part = __atomic_fetch_add(&E.moved, PART, __ATOMIC_RELAXED)) <= E.mask;)
        for (const Slot *old = E.table + part; old < E.table + part + PART; old++)
            for (u64 j = old->print, none = 0; old->print; j++, none = 0) {
                Slot *slot = E.larger + (j & (2 * E.mask + 1));
                if (!__atomic_compare_exchange_n(&slot->print, &none, old->print, 0, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
                    continue;
                slot->from = old->from;
                break;
            }
    return 0;
}

static int grow(void) {
    u64 slots = (E.mask + 1) * 2;
    if (slots * sizeof(Slot) > E.most) return 0;
    Slot *table = E.larger = new_table(slots);
    if (!table) return 0;
    E.moved = 0;
    in_parallel(move_slots, E.mask > 4 * PART);
    munmap(E.table, (E.mask + 1) * sizeof(Slot));
    E.table = table;
    E.mask = slots - 1;
    return 1;
}

/* Insert a state; return whether it is new. `from` has the level and the parent. */
INLINE int enter(u64 print, u64 from) {
    u64 i = print & E.mask;
    for (;;) {
        u64 there = __atomic_load_n(&E.table[i].print, __ATOMIC_RELAXED);
        int is_new = 0;
        if (!there) {
            is_new = __atomic_compare_exchange_n(&E.table[i].print, &there, print, 0,
                                                 __ATOMIC_RELAXED, __ATOMIC_RELAXED);
            if (is_new) there = print;
        }
        if (there == print) {
            u64 old = __atomic_load_n(&E.table[i].from, __ATOMIC_RELAXED);
            while (!old || (from < old && from >> TAG_SHIFT == old >> TAG_SHIFT &&
                            from >> TAG_SHIFT != LAST_TAG))
                if (__atomic_compare_exchange_n(&E.table[i].from, &old, from, 0,
                                                __ATOMIC_RELAXED, __ATOMIC_RELAXED)) break;
            return is_new;
        }
        i = (i + 1) & E.mask;
    }
}

/* --- blocks of states ------------------------------------------------------------------------ */

static void add_block(Blocks *blocks, Block *block) {
    if (blocks->count == blocks->size) {
        blocks->size = blocks->size ? blocks->size * 2 : 64;
        blocks->all = realloc(blocks->all, blocks->size * sizeof(Block *));
    }
    blocks->all[blocks->count++] = block;
}

static void free_data(Block *block) {
    if (!block->data) return;
    free(block->data);
    block->data = 0;
    __atomic_fetch_sub(&E.in_memory, block->size * 8, __ATOMIC_RELAXED);
}

static void free_block(Block *block) {
    free_data(block);
    free(block);
}

static void make_room(Block *block, u64 words) {
    block->size = words > BLOCK ? words : BLOCK;
    __atomic_fetch_add(&E.in_memory, block->size * 8, __ATOMIC_RELAXED);
    block->data = malloc(block->size * 8);
}

/* Add a full block to the next level, and spill it if memory is short. */
static void finish_block(Block *block) {
    pthread_mutex_lock(&E.lock);
    add_block(&E.next, block);
    int64_t place = E.file_end;
    u64 size = block->used * 8;
    int moves = E.in_memory > E.frontier_memory;
    if (moves) E.file_end += size;
    pthread_mutex_unlock(&E.lock);
    if (!moves) return;
    if (pwrite(E.file, block->data, size, place) != (ssize_t)size) {
        E.problem = DISK;
        E.stop = 1;
        return;
    }
    block->place = place;
    free_data(block);
}

static int load_block(Block *block) {
    if (block->data) return 1;
    make_room(block, block->used);
    return pread(E.file, block->data, block->used * 8, block->place) == (ssize_t)(block->used * 8);
}

/* Write a state to the next level. Of a large one, of which `held` and `dirty` say where it may be
   other than zero, only those words are kept. For the first 64 `words` says so, since a successor
   may have waited. */
#define FIRST_WORDS(w) ((w)->held.bits[0] | (w)->dirty.bits[0])
static void store(Worker *w, const u64 *t, u64 print, u64 words) {
    Block *block = w->out;
    u64 most = SPARSE ? PAIRS(w->held.count + w->dirty.count) : RECORD;
    if (!block || block->used + most > block->size) {
        if (block) finish_block(block);
        block = w->out = calloc(1, sizeof(Block));
        make_room(block, most);
    }
    u64 *to = block->data + block->used;
    *to++ = print;
    if (SMALL) {
        memcpy(to, t, W * 8);
        to += W;
    } else if (SPARSE) {
        u64 *count = to++;
        EACH_WORD(i, &w->held) if (t[i]) *to++ = t[i];
        EACH_WORD(i, &w->dirty) if (t[i] && !has_word(&w->held, i)) *to++ = t[i];
        *count = to - count - 1;
        Number *number = (Number *)to;
        EACH_WORD(i, &w->held) if (t[i]) *number++ = i;
        EACH_WORD(i, &w->dirty) if (t[i] && !has_word(&w->held, i)) *number++ = i;
        if (*count % 2) *number = 0;
        to += (*count + 1) / 2;
    } else {
        u64 *held = to;
        to += D;
        for (u32 d = 0; d < D; d++) {
            u64 now = 0;
            for (u64 some = d ? w->held.bits[d] | w->dirty.bits[d] : words; some; some &= some - 1) {
                u32 i = d * 64 + FIRST(some);
                if (t[i]) now |= some & -some, *to++ = t[i];
            }
            held[d] = now;
        }
    }
    block->used = to - block->data;
    block->states++;
}

/* Read a state into `s`; return where the next one begins. */
static const u64 *load(Worker *w, const u64 *from) {
    w->print = *from++;
    if (SMALL) {
        memcpy(w->s, from, W * 8);
        return from + W;
    }
    if (SPARSE) {
        u64 count = *from++;
        EACH_WORD(i, &w->held) set_word(w->s, i, 0), set_word(w->t, i, 0);
        no_words(&w->held);
        for (u32 k = 0; k < count; k++) {
            u32 i = ((const Number *)(from + count))[k];
            set_word(w->s, i, from[k]), set_word(w->t, i, from[k]), add_word(&w->held, i);
        }
        return from + count + (count + 1) / 2;
    }
    const u64 *held = from;
    from += D;
    for (u32 d = 0; d < D; d++) {
        for (u64 some = w->held.bits[d] & ~held[d]; some; some &= some - 1) {
            u32 i = d * 64 + FIRST(some);
            w->s[i] = w->t[i] = 0;
        }
        for (u64 some = held[d]; some; some &= some - 1) {
            u32 i = d * 64 + FIRST(some);
            w->s[i] = w->t[i] = *from++;
        }
        w->held.bits[d] = held[d];
    }
    return from;
}

/* Beam search: whether a new state joins the next level. A level that is too wide keeps one state
   per valuation of the `telling` bits (the variables of nodes, except sets), so that rare
   valuations are not crowded out by frequent ones. */
static int is_in_beam(const u64 *t, u64 print) {
    if (!E.width || E.count - E.begun < E.width / 2) return 1;
    u64 key = print % E.spread;
    for (u32 i = 0; (i = next_word(telling, i, W)) < W; i++)
        if (telling[i]) key = scrambled(key ^ (t[i] & telling[i]) + i);
    key = scrambled(key) % E.width;
    u64 bit = 1ull << key % 64;
    if (!(__atomic_fetch_or(&E.met[key / 64], bit, __ATOMIC_RELAXED) & bit)) return 1;
    E.dropped = E.narrowed = 1;
    return 0;
}
