/* Lists and maps, and the values that a guarded variable takes (see collections.py and guards.py).

   A list or map is a number, and equal values have equal numbers. A value in the instance's range
   has its place there, which is a numeral whose digits are its rows (see finite/domains/collections.py). Any other
   value is a sequence of row numbers in the worker's pool, and its number comes after the range.
   Rows are numbered in the same way. The rows of a map are in the order of their numbers. */

typedef struct {
    int is_map, columns, keys;                  /* keys: the columns by which a row is found */
    u32 rows, size;                             /* in the range: rows, and values */
    u32 longest, base;                          /* of a list, and of a map: see `Maps.base` */
    const Int *row;                             /* the rows in the range, in lexicographic order */
    const short *about;                         /* of each column; see symmetry.h */
    u32 tabled, most;                           /* values that the tables have, and their rows at most */
    u8 *lengths;                                /* by value; see `fill_tables` */
    Int *elements;                              /* by value, index and column */
} Range;

static void put_on(Stack *stack, Int x) {
    if (stack->count == stack->capacity) {
        stack->capacity = 2 * stack->capacity + 256;
        stack->at = realloc(stack->at, (u64)stack->capacity * sizeof(Int));
        if (!stack->at) abort();
    }
    stack->at[stack->count++] = x;
}

#define PURE __attribute__((pure, noinline))
#define TOP (w->pool.work.count)
#define WORK(i) (w->pool.work.at[i])
#define PUSH(x) ({ Int x_ = (x); put_on(&w->pool.work, x_); })
#define COUNT(number) ((number) ? (int)w->pool.kept.at[(number) - 1] : 0)
#define ITEM(number, i) (w->pool.kept.at[(number) + (i)])

static u32 *pool_slot(Pool *pool, const Int *items, u32 count) {
    u64 hash = count;
    for (u32 i = 0; i < count; i++) hash = scrambled(hash + items[i]);
    for (;; hash++) {
        u32 *slot = pool->slots + (hash & pool->mask);
        const Int *kept = pool->kept.at + *slot;
        if (!*slot || (kept[-1] == count && !memcmp(kept, items, count * sizeof(Int)))) return slot;
    }
}

/* Take the work stack from `from` on into the pool, and return its number there; 0 if it is empty. */
static u32 pooled(Worker *w, u32 from) {
    Pool *pool = &w->pool;
    u32 count = TOP - from;
    if (!count) return 0;
    if (pool->kept.count >= pool->mask) {       /* each sequence takes two items or more */
        pool->mask = (2 << (31 - __builtin_clz(2 * pool->kept.count + 256))) - 1;
        free(pool->slots);
        if (!(pool->slots = calloc(pool->mask + 1, sizeof(u32)))) abort();
        for (u32 at = 1; at <= pool->kept.count; at += pool->kept.at[at - 1] + 1)
            *pool_slot(pool, pool->kept.at + at, pool->kept.at[at - 1]) = at;
    }
    u32 *slot = pool_slot(pool, &WORK(from), count);
    if (!*slot) {
        put_on(&pool->kept, count);
        *slot = pool->kept.count;
        for (u32 i = 0; i < count; i++) put_on(&pool->kept, WORK(from + i));
    }
    TOP = from;
    return *slot;
}

/* No value outlives the function of an action, so each may begin with an empty pool. */
INLINE void begin_pool(Worker *w) {
    TOP = 0;
    if (w->pool.kept.count > 1 << 12) w->pool.kept.count = w->pool.mask = 0;
}

static int ascending(const void *a, const void *b) {
    return (*(const Int *)a > *(const Int *)b) - (*(const Int *)a < *(const Int *)b);
}

/* Sort the work stack from `from` on, and remove what is repeated. */
static void sort_work(Worker *w, u32 from) {
    if (TOP - from < 2) return;
    qsort(&WORK(from), TOP - from, sizeof(Int), ascending);
    u32 end = from + 1;
    for (u32 i = end; i < TOP; i++)
        if (WORK(i) != WORK(end - 1)) WORK(end++) = WORK(i);
    TOP = end;
}

INLINE u32 gathered(Worker *w, u32 from) {
    return TOP == from ? 0 : (sort_work(w, from), pooled(w, from));
}

/* --- rows ------------------------------------------------------------------------------------ */

static u32 row_number(Worker *w, const Range *r, const Int *columns) {
    for (u32 low = 0, high = r->rows; low < high;) {
        u32 middle = (low + high) / 2;
        const Int *row = r->row + (u64)middle * r->columns;
        int i = 0;
        while (i < r->columns && row[i] == columns[i]) i++;
        if (i == r->columns) return middle;
        if (row[i] < columns[i]) low = middle + 1; else high = middle;
    }
    u32 from = TOP;
    for (int i = 0; i < r->columns; i++) PUSH(columns[i]);
    return r->rows + pooled(w, from);
}

static inline Int row_column(Worker *w, const Range *r, u32 row, int column) {
    return row < r->rows ? r->row[(u64)row * r->columns + column] : ITEM(row - r->rows, column);
}

/* --- values ---------------------------------------------------------------------------------- */

static PURE Int counted_rows(Worker *w, const Range *r, u32 value) {
    if (value >= r->size) return COUNT(value - r->size);
    int count = 0;
    if (r->is_map) for (; value; value /= r->base) count += value % r->base != 0;
    else for (; value; value = (value - 1) / r->rows) count++;
    return count;
}

INLINE Int length_of(Worker *w, const Range *r, u32 value) {
    return value < r->tabled ? r->lengths[value] : counted_rows(w, r, value);
}

/* The number of the row at an index, which is less than the length. */
static inline u32 row_at(Worker *w, const Range *r, u32 value, u32 index) {
    if (value >= r->size) return ITEM(value - r->size, index);
    if (r->is_map)
        for (u32 key = 0;; key++, value /= r->base)
            if (value % r->base && !index--) return key * (r->base - 1) + value % r->base - 1;
    for (u32 later = length_of(w, r, value) - 1 - index; later--;) value = (value - 1) / r->rows;
    return (value - 1) % r->rows;
}

static void push_rows(Worker *w, const Range *r, u32 value) {
    for (Int i = 0, count = length_of(w, r, value); i < count; i++) PUSH(row_at(w, r, value, i));
}

/* Take the rows on the work stack from `from` on, and return their value. */
static u32 value_of(Worker *w, const Range *r, u32 from) {
    if (r->is_map) sort_work(w, from);
    int inside = r->is_map || TOP - from <= r->longest;
    for (u32 i = from; inside && i < TOP; i++) inside = WORK(i) < r->rows;
    if (!inside) return r->size + pooled(w, from);
    u32 value = 0;
    for (u32 i = from; i < TOP; i++) {
        if (!r->is_map) {
            value = value * r->rows + WORK(i) + 1;
            continue;
        }
        u32 digit = WORK(i) % (r->base - 1) + 1;
        for (u32 key = WORK(i) / (r->base - 1); key--;) digit *= r->base;
        value += digit;
    }
    TOP = from;
    return value;
}

static int single(Worker *w, const Range *r, const Int *columns) {
    u32 row = row_number(w, r, columns);
    if (row < r->rows && r->longest) return row + 1;
    PUSH(row);
    return value_of(w, r, TOP - 1);
}

/* The number of a row that begins with `key`; -1 if there is none. */
static Int row_with(Worker *w, const Range *r, u32 value, const Int *key) {
    for (Int i = 0, count = length_of(w, r, value); i < count; i++) {
        u32 row = row_at(w, r, value, i);
        int same = 0;
        while (same < r->keys && row_column(w, r, row, same) == key[same]) same++;
        if (same == r->keys) return row;
    }
    return -1;
}

static PURE Int found_element(Worker *w, const Range *r, u32 value, Int index, int column) {
    if (index < 0 || index >= length_of(w, r, value)) return 0;
    return row_column(w, r, row_at(w, r, value, index), column);
}

INLINE Int element_at(Worker *w, const Range *r, u32 value, Int index, int column) {
    if (value >= r->tabled || (u64)index >= r->most) return found_element(w, r, value, index, column);
    return r->elements[(value * r->most + index) * r->columns + column];
}

/* Taking a numeral apart needs divisions, so that is done once for the first values of a range. */
static void fill_tables(const Range *r) {
    for (u32 value = 0, at = 0; value < r->tabled; value++) {
        r->lengths[value] = counted_rows(0, r, value);
        for (u32 index = 0; index < r->most; index++)
            for (int column = 0; column < r->columns; column++)
                r->elements[at++] = found_element(0, r, value, index, column);
    }
}

static Int value_for(Worker *w, const Range *r, u32 value, const Int *key, int column, Int other) {
    for (u32 i = 0; value < r->tabled; i++) {
        if (i == r->lengths[value]) return other;
        const Int *row = r->elements + (value * r->most + i) * r->columns;
        int same = 0;
        while (same < r->keys && row[same] == key[same]) same++;
        if (same == r->keys) return row[r->keys + column];
    }
    Int row = row_with(w, r, value, key);
    return row < 0 ? other : row_column(w, r, row, r->keys + column);
}

static int plus(Worker *w, const Range *r, u32 left, u32 right) {
    if (!r->is_map && left < r->size && right < r->size &&
        length_of(w, r, left) + length_of(w, r, right) <= r->longest) {
        for (Int i = length_of(w, r, right); i--;) left *= r->rows;
        return left + right;
    }
    u32 from = TOP;
    for (Int i = 0, count = length_of(w, r, left); i < count; i++) {
        Int row = row_at(w, r, left, i), key[r->keys + 1];
        for (int k = 0; r->is_map && k < r->keys; k++) key[k] = row_column(w, r, row, k);
        if (!r->is_map || row_with(w, r, right, key) < 0) PUSH(row);
    }
    push_rows(w, r, right);
    return value_of(w, r, from);
}

static int sliced(Worker *w, const Range *r, u32 value, Int start, Int stop) {
    u32 from = TOP;
    Int count = length_of(w, r, value);
    if (start <= 0 && value < r->size) {
        while (value && count-- > stop) value = (value - 1) / r->rows;
        return value;
    }
    for (Int i = start < 0 ? 0 : start; i < stop && i < count; i++) PUSH(row_at(w, r, value, i));
    return value_of(w, r, from);
}

INLINE int is_prefix(Worker *w, const Range *r, u32 part, u32 whole) {
    if (whole >= r->size) return sliced(w, r, whole, 0, length_of(w, r, part)) == part;
    while (whole > part) whole = (whole - 1) / r->rows;
    return whole == part;
}

/* Take pairs of an index and a value from the work stack, and return the values joined in order. */
static int joined(Worker *w, const Range *r, u32 from) {
    u32 end = TOP;
    if (!r->is_map && end > from) qsort(&WORK(from), (end - from) / 2, 2 * sizeof(Int), ascending);
    for (u32 i = from; i < end; i += 2) push_rows(w, r, WORK(i + 1));
    u32 value = value_of(w, r, end);
    TOP = from;
    return value;
}
