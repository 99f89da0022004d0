/* Truth tables of atoms over all states of a sample, and conjunctive queries on them.

   A term is a row of numbers: an operation and what it is of, where a part of a term is given by where
   it begins. A truth value is a column, a row of bits: in which states it is so. What an element is
   may differ from state to state as well, so a term is asked for the states in which it is a certain
   one. columns.py says the same in Python. */
#pragma GCC optimize("O2", "tree-vectorize")
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

typedef uint64_t u64;
typedef uint8_t u8;

enum { ELEMENT, VARIABLE, SYMBOL, EQUAL, NOT, AND, OR, IFF, CHOICE, ALL, SOME }; /* as in program.py */
enum { SLOTS = 64, ARITY = 8, ELEMENTS = 64, PARTS = 64 };
enum { ROOM = 1 << 25 }; /* words of columns that a table remembers; then it forgets them all */

typedef struct { int term, arity, first, size[ARITY]; } Head;   /* an atom; `first` of its columns */
typedef struct { uint16_t atom; u8 truth, arity, at[ARITY]; } Part; /* an atom, said of elements */
typedef struct { long at; u64 bits; } Some;                     /* a word of a column that is not 0 */

typedef struct {
    const int *code, *where;         /* where: which of the `cells` each row of each symbol has */
    const Head *head;
    const u64 *cells, *none, *every; /* the first two cells: of no state, and of all */
    long words, columns, used;
    const u64 **column;              /* of each atom at each row, once it was asked for */
    Some *some;                      /* room for the states that are left after each part */
    int place[SLOTS];                /* of the variables */
} Table;

static void is_worth(Table *s, int term, int value, u64 *out);

static void fill(const Table *s, int so, u64 *out) {
    if (so) memcpy(out, s->every, s->words * 8);
    else memset(out, 0, s->words * 8);
}

static int is_any(const Table *s, const u64 *column) {
    for (long w = 0; w < s->words; w++)
        if (column[w]) return 1;
    return 0;
}

/* The place of an element that is the same in all states, or -1. */
static int known(const Table *s, int term) {
    const int *c = s->code + term;
    return *c == ELEMENT ? c[1] : *c == VARIABLE ? s->place[c[1]] : -1;
}

/* Add to `out` in which of some states a symbol has a value, for its arguments from the `i`th on. */
static void read(Table *s, const int *c, int i, long cell, int value, const u64 *states, u64 *out) {
    long n = s->words;
    if (i == c[3]) {
        const u64 *column = s->cells + s->where[c[1] + (c[2] ? cell * c[2] + value : cell)] * n;
        if (column == s->none) return;
        for (long w = 0; w < n; w++) out[w] |= states[w] & column[w];
        return;
    }
    const int *argument = c + 4 + 3 * i; /* the stride, the number of elements, the term */
    int place = known(s, argument[2]);
    if (place >= 0) {
        read(s, c, i + 1, cell + (long)place * argument[0], value, states, out);
        return;
    }
    u64 here[n];
    for (int p = 0; p < argument[1]; p++) {
        is_worth(s, argument[2], p, here);
        for (long w = 0; w < n; w++) here[w] &= states[w];
        if (is_any(s, here)) read(s, c, i + 1, cell + (long)p * argument[0], value, here, out);
    }
}

/* Add to `out` in which states a relation has some row, for what the variables from the `i`th on may be. */
static void project(Table *s, const int *c, int i, u64 *out) {
    if (i == c[2]) read(s, s->code + c[1], 0, 0, 1, s->every, out);
    for (int p = 0; i < c[2] && p < c[4 + 2 * i]; p++) s->place[c[3 + 2 * i]] = p, project(s, c, i + 1, out);
}

/* Whether `so` for all, or for some, of what the variables from the `i`th on may be. */
static void quantify(Table *s, const int *c, int i, u64 *out) {
    long n = s->words;
    if (i == c[2]) {
        is_worth(s, c[1], 1, out);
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

/* In which states a term has a value: that of a formula is 0 or 1. */
static void is_worth(Table *s, int term, int value, u64 *out) {
    const int *c = s->code + term;
    long n = s->words;
    u64 one[n], other[n];
    switch (*c) {
    case ELEMENT:
    case VARIABLE:
        fill(s, known(s, term) == value, out);
        return;
    case SYMBOL: /* a relation has one column for each row */
        memset(out, 0, n * 8);
        read(s, c, 0, 0, value, s->every, out);
        if (!c[2]) break;
        return;
    case CHOICE:
        is_worth(s, c[1], 1, one);
        is_worth(s, c[2], value, out);
        is_worth(s, c[3], value, other);
        for (long w = 0; w < n; w++) out[w] = (one[w] & out[w]) | (~one[w] & other[w]);
        return;
    case EQUAL: {
        int left = known(s, c[2]), right = known(s, c[3]);
        memset(out, 0, n * 8);
        if (left >= 0) is_worth(s, c[3], left, out);
        else if (right >= 0) is_worth(s, c[2], right, out);
        else
            for (int p = 0; p < c[1]; p++) {
                is_worth(s, c[2], p, one), is_worth(s, c[3], p, other);
                for (long w = 0; w < n; w++) out[w] |= one[w] & other[w];
            }
        break;
    }
    case NOT:
        is_worth(s, c[1], !value, out);
        return;
    case IFF:
        is_worth(s, c[1], 1, out), is_worth(s, c[2], 0, one);
        for (long w = 0; w < n; w++) out[w] ^= one[w];
        break;
    case AND:
    case OR: /* none is the opposite of some */
        fill(s, *c == AND, out);
        for (int i = 0; i < c[1]; i++) {
            is_worth(s, c[2 + i], 1, one);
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

/* Go on with a program that has more atoms, and room for so many columns. */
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
    is_worth(t, t->head[part->atom].term, 1, out);
    if (!is_any(t, out)) return t->none;
    if (!memcmp(out, t->every, sizeof out)) return t->every;
    if (t->used > ROOM) forget(t);
    t->used += t->words;
    return memcpy(malloc(sizeof out), out, sizeof out);
}

/* In which states an atom holds, where the elements have some places. It is there until the next call. */
static inline const u64 *column_at(Table *t, const Part *part, const int *place) {
    const Head *head = t->head + part->atom;
    long c = 0;
    for (int k = 0; k < part->arity; k++) c = c * head->size[k] + place[part->at[k]];
    const u64 **known = t->column + head->first + c;
    return *known ? *known : (*known = make_column(t, part, place));
}

const u64 *column(Table *t, const Part *part, const int *place) { return column_at(t, part, place); }

/* For each column of some heads: 1 if it has the first state, and 2 more if all states are alike in it. */
void look(Table *t, const Head *head, long columns, u8 *out) {
    u64 found[t->words];
    for (; head->first < columns; head++) {
        int i;
        memset(t->place, 0, sizeof t->place);
        do {
            is_worth(t, head->term, 1, found);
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
    Some *found;   /* the states in which all parts hold, `left` words of them */
    long left, work;
    u64 *all;      /* if not 0: it gets these states, for so many `ways` to choose places */
    int ways;
} Join;

static u64 next_random(Join *j) { return (j->random = j->random * 6364136223846793005ull + 1442695040888963407ull) >> 33; }

static u64 mentions(const Part *part) {
    u64 found = 0;
    for (int k = 0; k < part->arity; k++) found |= 1ull << part->at[k];
    return found;
}

/* Put those of some states into `to` that are in a column, or are not; return how many words they take. */
static inline long narrow(const u64 *column, int truth, const Some *from, long count, Some *to) {
    long left = 0;
    for (long i = 0; i < count; i++) {
        u64 bits = from[i].bits & (column[from[i].at] ^ (truth - 1ull));
        to[left] = (Some){from[i].at, bits};
        left += bits != 0;
    }
    return left;
}

/* Give the elements of the parts from the `i`th on places, at which all hold in one of some states. */
static int place_from(Join *j, Table *t, int i, Some *states, long count) {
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
        if (left && place_from(j, t, i + 1, fewer, left)) return 1;
        for (k = 0; k < n; k++) {
            int *place = j->place + fresh[k];
            if (++*place == size[k]) *place = 0;
            if (*place != start[k]) break;
        }
    } while (k < n);
    j->bound = before;
    return 0;
}

/* Whether some parts are together in a state. What needs no new element comes first, then what holds. */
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
    return place_from(j, t, 0, t->some, t->words);
}

/* Add to `out` in which states some parts are together, for so many `ways` to choose their elements. */
void together(Table *t, const Part *parts, int count, int ways, u64 seed, u64 *out) {
    Join j = {.random = seed, .all = out, .ways = ways};
    join(&j, t, parts, count);
}
