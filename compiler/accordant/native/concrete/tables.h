/* Values and tables, for the code of a spec and for the search.
 *
 * Every value has 64 bits. An integer is itself, an element of a finite sort is its place in the
 * carrier, and a list or map is the id of a table in `cx.values`, or 0 if it is empty. Tables never
 * change and exist once, so equal tables have equal ids. All but lists have sorted rows.
 *
 * What does not fit sets `cx.overflow`, and the search then drops the step.
 */
#include <stddef.h>
#include <stdint.h>

typedef int64_t V;
typedef uint32_t Id;

#define LARGEST ((V)1 << 60)
#define OTHER ((V)1 << 61) /* as a key, all that have no entry; it computes like infinity */
enum { LONGEST = 256, MOST_CELLS = 1 << 16, MOST_ARGUMENTS = 512, SLOTS = 1 << 20 };

/* `tag` keeps apart the tables of different symbols or sorts. The search uses the other fields. */
typedef struct {
    uint32_t hash;
    int32_t count, width, tag;
    Id moved;
    uint32_t search, now, column;
    V rows[];
} Table;

typedef struct { V *words; size_t used, size, count; Id *slots; } Pool;
typedef struct Buffer { V *cells; int count, size; struct Buffer *next; } Buffer;
typedef struct { const V *next; int left; } Cursor;

typedef struct {
    Pool values, tables;
    const Id *state;
    const V *rigid, *sizes;
    Buffer *lists; /* the results of guards and updates */
    V work, most_work;
    int overflow;
} Context;

#define IN(pool, id) ((Table *)((pool).words + (id)))
#define VALUE(id) IN(cx.values, id)
#define STATE(symbol) IN(cx.tables, cx.state[symbol])
#define RIGID(number) VALUE(cx.rigid[number])
#define ROW(...) ((const V[]){__VA_ARGS__})
#define ONCE for (int once = 1; once; once = 0)
#define EACH(row, width, rows) \
    for (Cursor c = rows; c.left-- > 0 && (row = c.next, c.next += width, 1);)
#define FROM(value, low, end) \
    for (V at = low, left = afford((end) - at); left-- > 0 && (value = at++, 1);)

/* What the code of a spec calls in tables.c. That is optimized once, so the spec's code need not be. */
#define HELPERS(X) \
    X(V, fail, void) X(V, afford, V) X(V, add, V, V) X(V, subtract, V, V) X(V, multiply, V, V) \
    X(V, divide, V, V) X(V, modulo, V, V) X(const V *, find, const Table *, int, const V *) \
    X(Cursor, all_rows, const Table *) X(Cursor, rows_with, const Table *, int, const V *) \
    X(V, lookup, const Table *, uint64_t, int, const V *) X(void, append, Buffer *, int, const V *) \
    X(void, distinct, Buffer *, int) X(void, append_column, Buffer *, const Table *, int, int) \
    X(void, with_other, Buffer *, int) X(V, single, int, int, const V *) X(V, plus, V, V, int) \
    X(V, slice, V, V, V) X(V, element, V, V, int) X(V, entry, V, int, const V *, int, V) \
    X(V, has_element, V, int, const V *) X(V, is_prefix, V, V) X(void, append_prefixes, Buffer *, V) \
    X(V, total, Buffer *, int) X(V, joined, Buffer *, int, int)

#define POINTER(Result, name, ...) Result (*name)(__VA_ARGS__);
typedef struct { HELPERS(POINTER) } Helpers;

#ifndef IN_SEARCH
#define OWN_POINTER(...) static POINTER(__VA_ARGS__)
#define TAKE(Result, name, ...) name = given->name;
HELPERS(OWN_POINTER)
static Context cx;
static V returned[MOST_ARGUMENTS]; /* the row that a search has found */
static Context *linked(const Helpers *given) { HELPERS(TAKE) return &cx; }
#endif
