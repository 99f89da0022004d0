/* The operations on the values and tables of tables.h. */
#include <stdlib.h>
#include <string.h>

static Context *context;
#define cx (*context)

static V fail(void) { return cx.overflow = 1, 0; }

/* Returns how many rounds a loop may take: all, or none once a step has had too much work. */
static inline V afford(V rounds) {
    if (rounds <= 0) return 0;
    return rounds > cx.most_work - cx.work ? fail() : (cx.work += rounds, rounds);
}

/* --- integers --- */

static inline int fits(V a) { return (uint64_t)(a + LARGEST) <= 2 * (uint64_t)LARGEST; }
static V beyond(V a, V b, V sign) {
    return fits(a) == fits(b) || !sign ? fail() : sign > 0 ? OTHER : -OTHER;
}
static inline V add(V a, V b) { return fits(a + b) ? a + b : beyond(a, b, a + b); }
static inline V subtract(V a, V b) { return add(a, -b); }
static V multiply(V a, V b) {
    V product;
    if (!__builtin_mul_overflow(a, b, &product) && -LARGEST <= product && product <= LARGEST)
        return product;
    return beyond(a, b, (a < 0) == (b < 0) ? 1 : -1);
}
/* Both round down, and take 1 for a smaller divisor; see `Arithmetic`. */
static inline V divide(V a, V b) { return b <= 1 || !fits(a) ? a : a / b - (a % b < 0); }
static inline V modulo(V a, V b) { return b <= 1 ? 0 : a % b + (a % b < 0 ? b : 0); }

/* --- reading --- */

static inline int compare(const V *a, const V *b, int width) {
    for (int i = 0; i < width; i++)
        if (a[i] != b[i]) return a[i] < b[i] ? -1 : 1;
    return 0;
}

/* Returns the number of rows that come before a key. */
static int below_key(const Table *t, int keys, const V *key) {
    int low = 0, high = t->count;
    while (low < high) {
        int middle = (low + high) / 2;
        if (compare(t->rows + middle * t->width, key, keys) < 0) low = middle + 1;
        else high = middle;
    }
    return low;
}

static const V *find(const Table *t, int keys, const V *key) {
    int place = below_key(t, keys, key);
    const V *row = t->rows + place * t->width;
    cx.work += 2;
    return place < t->count && !compare(row, key, keys) ? row : NULL;
}

static inline Cursor all_rows(const Table *t) { return (Cursor){t->rows, afford(t->count)}; }
static inline Cursor buffered(const Buffer *b) { return (Cursor){b->cells, afford(b->count)}; }

static Cursor rows_with(const Table *t, int keys, const V *key) {
    int first = below_key(t, keys, key), end = first;
    while (end < t->count && !compare(t->rows + end * t->width, key, keys)) end++;
    cx.work += 2;
    return (Cursor){t->rows + first * t->width, afford(end - first)};
}

/* Puts `OTHER` in the last of the `sparse` columns that has none; returns whether there was one. */
static int generalize(V *key, int keys, uint64_t sparse) {
    while (keys--)
        if (sparse >> keys & 1 && key[keys] != OTHER) return key[keys] = OTHER, 1;
    return 0;
}

/* Returns the value of a keyed function; see `finite/domains/integers.py`. */
static V lookup(const Table *t, uint64_t sparse, int keys, const V *given) {
    V key[64];
    const V *row = find(t, keys, given);
    if (!row) memcpy(key, given, keys * sizeof(V));
    while (!row && generalize(key, keys, sparse)) row = find(t, keys, key);
    return row ? row[keys] : fail();
}

/* --- buffers --- */

static Buffer *buffers; /* all that have cells */

static void append(Buffer *b, int width, const V *row) {
    int end = (b->count + 1) * width;
    if (end >= b->size) {
        V *cells = end < 16 * MOST_CELLS ? realloc(b->cells, (2 * end + 64) * sizeof(V)) : NULL;
        if (!cells) { fail(); return; }
        if (!b->size) b->next = buffers, buffers = b;
        b->cells = cells, b->size = 2 * end + 64;
    }
    for (int i = 0; i < width; i++) b->cells[end - width + i] = row[i];
    b->count++, cx.work += 1 + width / 4;
}

static int sorted_width;
static int by_cells(const void *a, const void *b) { return compare(a, b, sorted_width); }

/* Sorts the rows, and keeps one of each. */
static void distinct(Buffer *b, int width) {
    V *cells = b->cells;
    int kept = 1;
    while (kept < b->count && compare(cells + (kept - 1) * width, cells + kept * width, width) < 0)
        kept++;
    if (kept >= b->count) return;
    sorted_width = width, kept = 1, cx.work += 8 * b->count;
    if (width) qsort(cells, b->count, width * sizeof(V), by_cells);
    for (int i = 1; i < b->count; i++)
        if (compare(cells + (kept - 1) * width, cells + i * width, width))
            memmove(cells + kept++ * width, cells + i * width, width * sizeof(V));
    b->count = kept;
}

static void append_column(Buffer *b, const Table *t, int column, int skips_other) {
    const V *row;
    EACH(row, t->width, all_rows(t))
        if (!skips_other || row[column] != OTHER) append(b, 1, row + column);
}

static void with_other(Buffer *b, int wanted) {
    if (b->count && b->cells[b->count - 1] == OTHER) b->count--;
    if (wanted) append(b, 1, ROW(OTHER));
}

/* --- writing: a draft lies at the end of its pool until it is interned --- */

static inline uint64_t mix(uint64_t hash, uint64_t value) {
    hash = (hash ^ value) * 0x9e3779b97f4a7c15u;
    return hash ^ hash >> 31;
}

/* A table's hash is the sum of these, so a change need not read the other rows. */
static uint32_t row_hash(const V *row, int width) {
    uint64_t hash = 1;
    for (int i = 0; i < width; i++) hash = mix(hash, row[i]);
    return hash;
}

static Table *draft(Pool *pool, int tag, int width, const Table *from) {
    Table *t = IN(*pool, pool->used);
    *t = (Table){.hash = from->hash, .count = from->count, .width = width, .tag = tag};
    memcpy(t->rows, from->rows, from->count * width * sizeof(V));
    cx.work += 8 + from->count * width / 8;
    return t;
}

static void insert(Table *t, int place, const V *row) {
    V *at = t->rows + place * t->width;
    if ((t->count + 1) * t->width > MOST_CELLS) { fail(); return; }
    memmove(at + t->width, at, (t->count++ - place) * t->width * sizeof(V));
    for (int i = 0; i < t->width; i++) at[i] = row[i];
    t->hash += row_hash(at, t->width);
}

static void erase(Table *t, int place) {
    V *at = t->rows + place * t->width;
    t->hash -= row_hash(at, t->width);
    memmove(at, at + t->width, (--t->count - place) * t->width * sizeof(V));
}

/* Adds a row to a sorted table, in place of one with the same keys. */
static void put(Table *t, int keys, const V *row) {
    int place = below_key(t, keys, row);
    V *at = t->rows + place * t->width;
    if (place == t->count || compare(at, row, keys)) { insert(t, place, row); return; }
    t->hash += row_hash(row, t->width) - row_hash(at, t->width);
    for (int i = keys; i < t->width; i++) at[i] = row[i];
}

static int is_full(const Pool *pool) {
    return pool->count > SLOTS / 2 || pool->used + 4 * MOST_CELLS > pool->size;
}

/* Keeps a draft without looking for an equal table, which is enough for the lists of messages. */
static Id keep_draft(Pool *pool, const Table *t) {
    Id id = pool->used;
    if (is_full(pool)) return fail();
    pool->used += sizeof(Table) / sizeof(V) + (size_t)t->count * t->width;
    return id;
}

static inline int is_same(const Table *a, const Table *b) {
    return a->hash == b->hash && a->tag == b->tag && a->count == b->count && a->width == b->width
        && !memcmp(a->rows, b->rows, (size_t)a->count * a->width * sizeof(V));
}

static Id intern(Pool *pool, const Table *t) {
    size_t slot = mix(t->hash, t->tag) % SLOTS;
    for (; pool->slots[slot]; slot = (slot + 1) % SLOTS) {
        const Table *known = IN(*pool, pool->slots[slot]);
        if (is_same(known, t)) return pool->slots[slot];
    }
    pool->count++, cx.work += 20;
    return pool->slots[slot] = keep_draft(pool, t);
}

/* --- lists and maps; see `Operation`. A list has no `keys`. --- */

static V collection(const Table *t) {
    return t->count > LONGEST ? fail() : t->count ? intern(&cx.values, t) : 0;
}

static V single(int sort, int width, const V *row) {
    Table *t = draft(&cx.values, sort, width, VALUE(0));
    insert(t, 0, row);
    return collection(t);
}

static V plus(V left, V right, int keys) {
    if (!left || !right) return left | right;
    Table *t = draft(&cx.values, VALUE(left)->tag, VALUE(left)->width, VALUE(left));
    const V *row;
    EACH(row, t->width, all_rows(VALUE(right))) {
        if (keys < 0) insert(t, t->count, row);
        else put(t, keys, row);
    }
    return collection(t);
}

static V slice(V list, V start, V end) {
    const Table *whole = VALUE(list);
    if (start <= 0 && end >= whole->count) return list;
    Table *t = draft(&cx.values, whole->tag, whole->width, VALUE(0));
    for (V i = start < 0 ? 0 : start; i < end && i < whole->count; i++)
        insert(t, t->count, whole->rows + i * whole->width);
    return collection(t);
}

static inline V element(V list, V index, int column) {
    const Table *t = VALUE(list);
    return 0 <= index && index < t->count ? t->rows[index * t->width + column] : 0;
}

static V entry(V map, int keys, const V *key, int column, V otherwise) {
    const V *row = find(VALUE(map), keys, key);
    return row ? row[keys + column] : otherwise;
}

static V has_element(V list, int width, const V *wanted) {
    const V *row;
    EACH(row, width, all_rows(VALUE(list))) if (!compare(row, wanted, width)) return 1;
    return 0;
}

static V is_prefix(V left, V right) {
    const Table *a = VALUE(left), *b = VALUE(right);
    return a->count <= b->count && !compare(a->rows, b->rows, a->count * a->width);
}

static void append_prefixes(Buffer *b, V list) {
    for (int end = 0; end <= VALUE(list)->count; end++) append(b, 1, ROW(slice(list, 0, end)));
}

/* The rows of both have the values of a `Sum`'s or `Join`'s variables, and then of its body. */
static V total(Buffer *b, int width) {
    V sum = 0;
    distinct(b, width);
    for (int i = 1; i <= b->count; i++) sum = add(sum, b->cells[i * width - 1]);
    return sum;
}

static V joined(Buffer *b, int width, int keys) {
    V whole = 0;
    distinct(b, width);
    for (int i = 1; i <= b->count; i++) whole = plus(whole, b->cells[i * width - 1], keys);
    return whole;
}

#define NAME(Result, name, ...) name,
static const Helpers helpers = {HELPERS(NAME)};
