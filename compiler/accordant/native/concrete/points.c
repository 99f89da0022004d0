/* The points of a search, where they are stored, and random choices.
 *
 * Points and their tables are allocated in order. A walk gives back the points that nothing keeps.
 * Between searches, `collect` in search.c copies what is still needed to the other space.
 */
#include <sys/mman.h>

#define EACH_OF(one, many) for (__typeof__((many).at + 0) one = (many).at, one##_end = \
    (many).count ? one + (many).count : one; one != one##_end; one++)
#define TIMES(i, count) for (int i = 0; i < (count); i++)
#define COUNT(array) ((int)(sizeof(array) / sizeof *(array)))
#define ONE_OF(...) ((const double[]){__VA_ARGS__})[below(COUNT(((const double[]){__VA_ARGS__})))]

#define SPACE ((size_t)128 << 20) /* the bytes of each of five; most are never touched */
enum { HEADER = sizeof(Table) / sizeof(V) };
enum { ORDERS = 8, MOST_DEPTH = 250, CAPACITY = 2048 };

/* An initial state of an instance, as tables in `cx.values`. `tick` has the arguments of a tick,
 * and `fast` the role and node of each clock that it runs fast. */
typedef struct { V number, instance, sizes, rigid, state, constants, durations, tick, fast; } Start;

/* See `Point` in modelcheck/bugs/stepper.py. `changes` is a hash of the symbols that the step has
 * changed. `kind` is one of what rare.c tells apart; it is odd if data has changed. After the struct
 * come the bits of the disabled and of the gated moves, the tables, and the step's arguments. */
typedef struct Point {
    struct Point *before, *moved;
    const Start *start;
    int move, depth, events, faults, ticks, tasks, position, broken;
    uint32_t changes, kind;
    Id message;
    uint8_t used[ORDERS];
    uint64_t words[];
} Point;

typedef struct { char *first, *top, *kept, *end; } Space;

static const Spec *spec;
static Space space;
static int mask_words, flying_table, sent_table; /* the messages follow the spec's symbols */
static size_t point_size;
static uint64_t seed;

static inline uint64_t *disabled(Point *p) { return p->words; }
static inline uint64_t *gated(Point *p) { return p->words + mask_words; }
static inline Id *tables(Point *p) { return (Id *)(p->words + 2 * mask_words); }
static inline V *arguments(Point *p) { return (V *)((char *)p + point_size); }
static inline Table *table(Point *p, int symbol) { return IN(cx.tables, tables(p)[symbol]); }
static inline int arity(int move) { return move < 0 ? 0 : spec->moves.at[move].sorts.count; }
static inline void set_bit(uint64_t *mask, int bit) { mask[bit / 64] |= (uint64_t)1 << bit % 64; }
static inline int has_bit(const uint64_t *mask, int bit) { return mask[bit / 64] >> bit % 64 & 1; }
static inline int is_closed(Point *p, int m) { return has_bit(disabled(p), m) | has_bit(gated(p), m); }
static inline const Sort *sort_of(int sort) { return spec->sorts.at + sort; }

static inline uint64_t random_bits(void) { return mix(mix(seed += 0x9e3779b97f4a7c15u, 1), 2); }
static inline V below(V count) { return (random_bits() >> 32) * (uint64_t)count >> 32; }
static inline double uniform(void) { return (random_bits() >> 11) * 0x1p-53; }
static inline int chance(double probability) { return uniform() < probability; }
static V any_cell(const Table *t) { return t->rows[below(t->count)]; }

typedef struct { void *at; size_t size; } Block;

static Block allocations[4096];
static int allocated, lacks_memory;

/* Returns zeroed memory, or NULL. `calloc` would touch all of it where Z3 has configured the heap. */
static Block mapped(size_t size) {
    void *at = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANON, -1, 0);
    return (Block){at == MAP_FAILED ? NULL : at, size};
}

static void unmap(Block block) {
    if (block.at) munmap(block.at, block.size);
}

/* Returns memory that `end` gives back. */
static void *allocate(size_t count, size_t size) {
    Block found = allocated < COUNT(allocations) ? mapped((count + 1) * size) : (Block){0};
    lacks_memory |= !found.at;
    return found.at ? (allocations[allocated++] = found).at : NULL;
}

/* Returns a copy of a point with room for the arguments of a move; NULL if there is no memory. */
static Point *copied(const Point *p, int move) {
    Point *q = (Point *)space.top;
    size_t size = point_size + arity(move) * sizeof(V);
    if (size > (size_t)(space.end - space.top)) return NULL;
    space.top += size;
    return memcpy(q, p, point_size);
}

/* The present walk must not give back this point, nor those before it. */
static Point *kept(Point *p) {
    char *end = (char *)(arguments(p) + arity(p->move));
    if (end > space.kept) space.kept = end;
    return p;
}

/* Lets the code of the spec read a point, with the work of one step. */
static inline void enter(Point *p) {
    cx.state = tables(p), cx.overflow = 0, cx.most_work = cx.work + 2000000;
    cx.rigid = VALUE(p->start->rigid)->rows, cx.sizes = VALUE(p->start->sizes)->rows;
}
