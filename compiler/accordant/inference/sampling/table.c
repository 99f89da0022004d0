/* Truth tables of atoms over all states of a sample, and conjunctive queries on them.

   This is a bit-parallel interpreter of the bytecode of program.py. A term is an opcode followed by its
   operands, where a subterm is given by its address. A formula evaluates to a *column*: a bitmap of the
   states in which it holds. Other terms are one-hot encoded, with a column for each value. A *place* is
   the index of an element in its sort. Columns of atoms are memoized, and a query is a backtracking join
   that intersects them. columns.py evaluates formulas in the same way in Python. */
#pragma GCC optimize("O2", "tree-vectorize")
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

typedef uint64_t u64;
typedef uint8_t u8;

enum { ELEMENT, VARIABLE, SYMBOL, EQUAL, NOT, AND, OR, IFF, CHOICE, ALL, SOME }; /* as in program.py */
enum { SLOTS = 64, ARITY = 8, ELEMENTS = 64, PARTS = 64 }; /* not checked here, but by program.py */
enum { ROOM = 1 << 25 }; /* the most words of memoized columns; then all are freed */

typedef struct { int term, arity, first, size[ARITY]; } Head;   /* an atom; `first`: its first column */
typedef struct { uint16_t atom; u8 truth, arity, at[ARITY]; } Part; /* a literal; `at`: its variables */
typedef struct { long at; u64 bits; } Some;                     /* a nonzero word of a sparse column */

typedef struct {
    const int *code, *where;         /* where: the index in `cells` of each row of each symbol */
    const Head *head;
    const u64 *cells, *none, *every; /* the first two cells: the empty and the full column */
    long words, columns, used;
    const u64 **column;              /* memoized, for each atom and tuple of arguments */
    Some *some;                      /* scratch space: the states left after each literal */
    int place[SLOTS];                /* the values of the variables */
} Table;

static void evaluate(Table *s, int term, int value, u64 *out);

static void fill(const Table *s, int truth, u64 *out) {
    if (truth) memcpy(out, s->every, s->words * 8);
    else memset(out, 0, s->words * 8);
}

static int is_any(const Table *s, const u64 *column) {
    for (long w = 0; w < s->words; w++)
        if (column[w]) return 1;
    return 0;
}

/* The value of a term that is the same in all states, or -1. */
static int fixed_value(const Table *s, int term) {
    const int *c = s->code + term;
    return *c == ELEMENT ? c[1] : *c == VARIABLE ? s->place[c[1]] : -1;
}

/* Add to `out` those `states` in which a symbol has a value; split on its arguments from the `i`th on. */
static void read(Table *s, const int *c, int i, long cell, int value, const u64 *states, u64 *out) {
    long n = s->words;
    if (i == c[3]) {
        const u64 *column = s->cells + s->where[c[1] + (c[2] ? cell * c[2] + value : cell)] * n;
        if (column == s->none) return;
        for (long w = 0; w < n; w++) out[w] |= states[w] & column[w];
        return;
    }
    const int *argument = c + 4 + 3 * i; /* the stride, the number of elements, the term */
    int place = fixed_value(s, argument[2]);
    if (place >= 0) {
        read(s, c, i + 1, cell + (long)place * argument[0], value, states, out);
        return;
    }
    u64 here[n];
    for (int p = 0; p < argument[1]; p++) {
        evaluate(s, argument[2], p, here);
        for (long w = 0; w < n; w++) here[w] &= states[w];
        if (is_any(s, here)) read(s, c, i + 1, cell + (long)p * argument[0], value, here, out);
    }
}

/* Add to `out` the states in which a relation holds for some values of the variables from the `i`th on. */
static void project(Table *s, const int *c, int i, u64 *out) {
    if (i == c[2]) read(s, s->code + c[1], 0, 0, 1, s->every, out);
    for (int p = 0; i < c[2] && p < c[4 + 2 * i]; p++) s->place[c[3 + 2 * i]] = p, project(s, c, i + 1, out);
}

/* Expand a quantifier over its variables from the `i`th on. */
static void quantify(Table *s, const int *c, int i, u64 *out) {
    long n = s->words;
    if (i == c[2]) {
        evaluate(s, c[1], 1, out);
        return;
    }
    u64 here[n];
    fill(s, *c == ALL, out);
    for (int p = 0; p < c[4 + 2 * i]; p++) {
        s->place[c[3 + 2 * i]] = p;
        quantify(s, c, i + 1, here);
        u64 left = 0;
        for (long w = 0; w < n; w++) {
            out[w] = *c == ALL ? out[w] & here[w] : out[w] | here[w];
            left |= *c == ALL ? out[w] : out[w] ^ s->every[w];
        }
        if (!left) return;
    }
}

/* Set `out` to the states in which a term has a value; that of a formula is 0 or 1. */
static void evaluate(Table *s, int term, int value, u64 *out) {
    const int *c = s->code + term;
    long n = s->words;
    u64 one[n], other[n];
    switch (*c) {
    case ELEMENT:
    case VARIABLE:
        fill(s, fixed_value(s, term) == value, out);
        return;
    case SYMBOL: /* a relation has one column for each row */
        memset(out, 0, n * 8);
        read(s, c, 0, 0, value, s->every, out);
        if (!c[2]) break;
        return;
    case CHOICE:
        evaluate(s, c[1], 1, one);
        evaluate(s, c[2], value, out);
        evaluate(s, c[3], value, other);
        for (long w = 0; w < n; w++) out[w] = (one[w] & out[w]) | (~one[w] & other[w]);
        return;
    case EQUAL: {
        int left = fixed_value(s, c[2]), right = fixed_value(s, c[3]);
        memset(out, 0, n * 8);
        if (left >= 0) evaluate(s, c[3], left, out);
        else if (right >= 0) evaluate(s, c[2], right, out);
        else
            for (int p = 0; p < c[1]; p++) {
                evaluate(s, c[2], p, one), evaluate(s, c[3], p, other);
                for (long w = 0; w < n; w++) out[w] |= one[w] & other[w];
            }
        break;
    }
    case NOT:
        evaluate(s, c[1], !value, out);
        return;
    case IFF:
        evaluate(s, c[1], 1, out), evaluate(s, c[2], 0, one);
        for (long w = 0; w < n; w++) out[w] ^= one[w];
        break;
    case AND:
    case OR:
        fill(s, *c == AND, out);
        for (int i = 0; i < c[1]; i++) {
            evaluate(s, c[2 + i], 1, one);
            for (long w = 0; w < n; w++) out[w] = *c == AND ? out[w] & one[w] : out[w] | one[w];
            if (*c == AND && !is_any(s, out)) break;
        }
        break;
    case ALL:
    case SOME: {
        int outer[c[2]]; /* a variable may shadow another */
        for (int i = 0; i < c[2]; i++) outer[i] = s->place[c[3 + 2 * i]];
        if (*c == SOME && s->code[c[1]] == SYMBOL) fill(s, 0, out), project(s, c, 0, out);
        else quantify(s, c, 0, out);
        for (int i = 0; i < c[2]; i++) s->place[c[3 + 2 * i]] = outer[i];
        break;
    }
    }
    if (!value)
        for (long w = 0; w < n; w++) out[w] ^= s->every[w];
}

/* --- columns of atoms --- */

Table *open_table(const int *code, const Head *head, long columns, const int *where, const u64 *cells, long words) {
    Table *t = malloc(sizeof *t);
    *t = (Table){code, where, head, cells, cells, cells + words, words, columns};
    t->column = calloc(columns + 1, sizeof *t->column), t->some = malloc((PARTS + 2) * words * sizeof(Some));
    return t;
}

/* Switch to a program with more atoms, and make room for its `columns`. */
void grow_table(Table *t, const int *code, const Head *head, long columns) {
    t->code = code, t->head = head;
    if (columns <= t->columns) return;
    const u64 **more = calloc(2 * columns + 1, sizeof *more);
    memcpy(more, t->column, t->columns * sizeof *more), free(t->column);
    t->column = more, t->columns = 2 * columns;
}

static void forget(Table *t) {
    for (long c = 0; t->used; c++) {
        if (!t->column[c] || t->column[c] == t->none || t->column[c] == t->every) continue;
        free((void *)t->column[c]), t->column[c] = 0, t->used -= t->words;
    }
}

void close_table(Table *t) { forget(t), free(t->column), free(t->some), free(t); }

static const u64 *make_column(Table *t, const Part *part, const int *place) {
    u64 out[t->words];
    for (int k = 0; k < part->arity; k++) t->place[k] = place[part->at[k]];
    evaluate(t, t->head[part->atom].term, 1, out);
    if (!is_any(t, out)) return t->none;
    if (!memcmp(out, t->every, sizeof out)) return t->every;
    if (t->used > ROOM) forget(t);
    t->used += t->words;
    return memcpy(malloc(sizeof out), out, sizeof out);
}

/* The column of an atom under an assignment to the variables. It is valid until the next call. */
static inline const u64 *column_at(Table *t, const Part *part, const int *place) {
    const Head *head = t->head + part->atom;
    long c = 0;
    for (int k = 0; k < part->arity; k++) c = c * head->size[k] + place[part->at[k]];
    const u64 **cached = t->column + head->first + c;
    return *cached ? *cached : (*cached = make_column(t, part, place));
}

const u64 *column(Table *t, const Part *part, const int *place) { return column_at(t, part, place); }

/* For each column of some heads: 1 if it holds in the first state, plus 2 if it is constant. */
void column_flags(Table *t, const Head *head, long columns, u8 *out) {
    u64 found[t->words];
    for (; head->first < columns; head++) {
        int i;
        memset(t->place, 0, sizeof t->place);
        do {
            evaluate(t, head->term, 1, found);
            *out++ = (*found & 1) + 2 * !memcmp(found, *found & 1 ? t->every : t->none, sizeof found);
            for (i = head->arity - 1; i >= 0 && ++t->place[i] == head->size[i]; i--) t->place[i] = 0;
        } while (i >= 0);
    }
}

/* --- conjunctions of atoms --- */

typedef struct {
    Part part[PARTS];
    int count, place[ELEMENTS];
    u64 bound, random;
    Some *found;   /* the states in which all literals hold, in `left` words */
    long left, work;
    u64 *all;      /* if not null: collects these states, for up to `ways` assignments */
    int ways;
} Join;

static u64 next_random(Join *j) { return (j->random = j->random * 6364136223846793005ull + 1442695040888963407ull) >> 33; }

static u64 mentions(const Part *part) {
    u64 found = 0;
    for (int k = 0; k < part->arity; k++) found |= 1ull << part->at[k];
    return found;
}

/* Intersect a sparse column with a column or its complement; return the number of words in `to`. */
static inline long narrow(const u64 *column, int truth, const Some *from, long count, Some *to) {
    long left = 0;
    for (long i = 0; i < count; i++) {
        u64 bits = from[i].bits & (column[from[i].at] ^ (truth - 1ull));
        to[left] = (Some){from[i].at, bits};
        left += bits != 0;
    }
    return left;
}

/* Extend the assignment by backtracking, until the literals from the `i`th on hold in one of `states`. */
static int assign_from(Join *j, Table *t, int i, Some *states, long count) {
    if (i == j->count) {
        j->found = states, j->left = count;
        while (j->all && count--) j->all[states[count].at] |= states[count].bits;
        return !j->all || !--j->ways;
    }
    const Part *part = j->part + i;
    int fresh[ARITY], size[ARITY], start[ARITY], n = 0, k;
    u64 before = j->bound;
    for (k = 0; k < part->arity; j->bound |= 1ull << part->at[k++]) {
        if (j->bound >> part->at[k] & 1) continue;
        fresh[n] = part->at[k], size[n] = t->head[part->atom].size[k];
        j->place[fresh[n]] = start[n] = next_random(j) % size[n], n++;
    }
    do {
        const u64 *column = column_at(t, part, j->place);
        Some *fewer = t->some + (i + 1) * t->words;
        long left = 0;
        if (column == (part->truth ? t->every : t->none)) fewer = states, left = count;
        else if (column != t->every && column != t->none)
            left = narrow(column, part->truth, states, count, fewer), j->work += count;
        if (left && assign_from(j, t, i + 1, fewer, left)) return 1;
        for (k = 0; k < n; k++) {
            int *place = j->place + fresh[k];
            if (++*place == size[k]) *place = 0;
            if (*place != start[k]) break;
        }
    } while (k < n);
    j->bound = before;
    return 0;
}

/* Whether a state satisfies all literals. Greedy join order: few unbound variables, then positive first. */
static int join(Join *j, Table *t, const Part *parts, int count) {
    u64 have = 0, done = 0;
    for (j->count = 0; j->count < count; have |= mentions(j->part + j->count++)) {
        int best = 0, least = 1 << 30;
        for (int i = 0; i < count; i++) {
            int fresh = __builtin_popcountll(mentions(parts + i) & ~have);
            int price = fresh ? 32 + 3 * fresh - 2 * parts[i].arity + 6 * !parts[i].truth : 0;
            if (!(done >> i & 1) && price < least) least = price, best = i;
        }
        done |= 1ull << best, j->part[j->count] = parts[best];
    }
    for (long w = 0; w < t->words; w++) t->some[w] = (Some){w, t->every[w]};
    j->bound = 0;
    return assign_from(j, t, 0, t->some, t->words);
}

/* Add to `out` the states that satisfy all literals, for up to `ways` assignments. */
void together(Table *t, const Part *parts, int count, int ways, u64 seed, u64 *out) {
    Join j = {.random = seed, .all = out, .ways = ways};
    join(&j, t, parts, count);
}
