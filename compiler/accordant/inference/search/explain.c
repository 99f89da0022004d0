/* Explanations: the cheapest set of facts of a state that no sampled state satisfies together.

   A fact is an atom at some elements of the small instance. In a sample each of these elements may
   stand for any element of its sort. So a counterexample to a guess is a sample, an assignment and a
   state, in which all facts of the guess hold; and a row says which facts do not hold there. An
   explanation has a fact in every row: a hitting set. The cheapest one that hits the rows so far is
   tested on the samples, which gives the next row or the answer (implicit hitting sets: Karp and
   Moreno-Centeno, 2013).

   This file is compiled after table.c. The caller keeps alive all arrays that it passes. */

enum { LITERALS = 12, WORDS = 16, ROWS = 64 * WORDS };
enum { MAX_COST = 128 };                 /* a fact of this cost is in no explanation; NEVER in atom.py */
enum { ONE_MORE = 2, THIRD = 8 };       /* what an element costs; a third node mostly makes a special case */
enum { NEAR = 64 };                     /* words of states among which the nearest one is looked for */
enum { STRIDE = 4 };                    /* by how much the cost is raised that is allowed */
enum { FOUND, NONE, TOO_MANY };
enum { NOTHING = 1 << 30 };             /* an infinite cost */

typedef struct {
    Part part;
    int number, cost, changes, banned;  /* changes: steps can change whether it holds */
    u64 mentions, pins, ties;           /* its elements; see `Atom` */
} Fact;

typedef struct { int count, price, fact[LITERALS]; } Guess;

typedef struct {
    int facts, elements, tables, rows;
    const u64 *alike;                   /* of an element without order: those of its sort */
    Fact *fact;                         /* cheap ones first */
    u64 *hits[WORDS];                   /* of each fact: the rows that it is in */
    Table **table;                      /* the last that refuted comes first */
    int *row[ROWS], length[ROWS];       /* the facts of a row, cheap ones first */
    u64 costlier[MAX_COST][WORDS];         /* the rows that have no fact which costs less than the index */
    u64 unheld[MAX_COST];                /* the elements that no such fact pins or ties */
    int *due;                           /* scratch space for all facts */
    u8 *differs;
    Join join;
    Guess pick, best;
    int below, beyond;                  /* the bound on the cost; whether it has pruned a branch */
    int floor;                          /* no explanation costs less */
    int end;                            /* why the search has ended, if not FOUND */
    long effort;                        /* the remaining budget */
} Finder;

static void add_row(Finder *f) {
    int r = f->rows++, count = 0;
    if (r % 64 == 0) f->hits[r / 64] = calloc(f->facts + 1, 8);
    for (int i = 0; i < f->facts; i++)
        if (f->differs[i]) f->due[count++] = i, f->hits[r / 64][i] |= 1ull << r % 64;
    f->row[r] = memcpy(malloc(sizeof(int) * (count + 1)), f->due, sizeof(int) * count);
    f->length[r] = count;
    if (!count) f->end = NONE;
    for (int c = 0; count && c <= f->fact[f->due[0]].cost; c++) f->costlier[c][r / 64] |= 1ull << r % 64;
}

/* Begin with a state. Of each fact: `parts` has its atom and elements, `truth` whether it holds, `cost`.
   Of each atom: whether it `changes`, and which of its places it `pins` if it is false, and if true,
   and which it ties if it is true. */
Finder *open_finder(int facts, const Part *parts, const u8 *truth, const int *cost, const u8 *changes,
                    const u8 *pins, const u64 *alike, int elements, u64 seed) {
    Finder *f = calloc(1, sizeof *f);
    f->elements = elements, f->alike = alike, f->join.random = seed;
    int next[MAX_COST + 1] = {0};
    for (int i = 0; i < facts; i++)
        if (cost[i] < MAX_COST) next[cost[i] + 1]++, f->facts++;
    for (int c = 0; c < MAX_COST; c++) next[c + 1] += next[c];
    f->fact = calloc(f->facts + 1, sizeof(Fact));
    f->due = calloc(f->facts + 1, sizeof(int)), f->differs = calloc(f->facts + 1, 1);
    for (int i = 0; i < facts; i++) {
        if (cost[i] >= MAX_COST) continue;
        Fact *x = f->fact + next[cost[i]]++;
        x->part = parts[i], x->part.truth = truth[i], x->number = i, x->cost = cost[i];
        x->mentions = mentions(&x->part);
        x->changes = changes[x->part.atom];
        for (int k = 0; k < x->part.arity; k++) {
            x->pins |= (pins[3 * x->part.atom + truth[i]] >> k & 1ull) << x->part.at[k];
            x->ties |= (pins[3 * x->part.atom + 2] >> k & (u64)truth[i]) << x->part.at[k];
        }
    }
    u64 unheld = ~0ull;
    for (int c = 0, i = 0; c < MAX_COST; c++)
        for (f->unheld[c] = unheld; i < f->facts && f->fact[i].cost == c; i++) unheld &= ~(f->fact[i].pins | f->fact[i].ties);
    int kept = 0;
    for (int i = 0; i < f->facts; i++)
        if (!(f->fact[i].mentions & unheld)) f->differs[kept] = f->fact[i].changes, f->fact[kept++] = f->fact[i];
    f->facts = kept;
    add_row(f); /* an explanation says something that a step can change */
    return f;
}

void close_finder(Finder *f) {
    for (int r = 0; r < f->rows; r++) free(f->row[r]);
    for (int w = 0; w < WORDS; w++) free(f->hits[w]);
    free(f->fact), free(f->due), free(f->differs), free(f);
}

/* Leave a fact out of all further explanations. */
void ban(Finder *f, int number) {
    for (int i = 0; i < f->facts; i++)
        if (f->fact[i].number == number) f->fact[i].banned = -1;
}

/* --- the next row: a state as near as possible to the one to be explained --- */

/* Give an element the place at which fewest of the `count` facts that are due differ in a state. */
static void assign_nearest(Finder *f, Table *t, int element, int count, const Some *state) {
    const Part *first = &f->fact[f->due[0]].part;
    int k = 0, *place = f->join.place, best = 0;
    while (first->at[k] != element) k++;
    int size = t->head[first->atom].size[k], start = next_random(&f->join) % size;
    float least = 1e30f;
    for (int i = 0; i < size; i++) {
        float sum = 0;
        place[element] = (start + i) % size;
        for (int j = 0; j < count && sum < least; j++) {
            const Fact *x = f->fact + f->due[j];
            u64 held = column_at(t, &x->part, place)[state->at] ^ (x->part.truth - 1ull);
            if (!(held & state->bits)) sum += 1.0f / (1 + x->cost * x->cost);
        }
        if (sum < least) least = sum, best = place[element];
    }
    place[element] = best;
}

/* Of the states that the last join has left, keep those with the cheapest further fact, and so on. */
static void nearest(Finder *f, Table *t) {
    Some *states = f->join.found, *other = t->some + (PARTS + 1) * t->words;
    long left = f->join.left < NEAR ? f->join.left : NEAR;
    states += next_random(&f->join) % (f->join.left - left + 1);
    u64 bound = f->join.bound;
    for (int element = -1;;) {
        int count = 0;
        for (int i = 0; i < f->facts; i++) {
            u64 these = f->fact[i].mentions;
            if (!(these & ~bound) && (element < 0 || these >> element & 1)) f->due[count++] = i;
        }
        if (element >= 0 && count) assign_nearest(f, t, element, count, states);
        else if (element >= 0) f->join.place[element] = 0;
        for (int j = 0; j < count; j++) {
            const Part *part = &f->fact[f->due[j]].part;
            const u64 *column = column_at(t, part, f->join.place);
            if (column == t->none || column == t->every) {
                f->differs[f->due[j]] = (column == t->every) != part->truth;
                continue;
            }
            long fewer = narrow(column, part->truth, states, left, other);
            f->differs[f->due[j]] = !fewer;
            if (!fewer) continue;
            Some *spare = states;
            states = other, other = spare, left = fewer;
        }
        if (__builtin_popcountll(bound) == f->elements || !~bound) return;
        for (element = next_random(&f->join) % f->elements; bound >> element & 1;) element = (element + 1) % f->elements;
        bound |= 1ull << element;
    }
}

/* Test a guess on the samples. If one satisfies it, add the row of facts that are false there, and
   return 1. */
static int is_refuted(Finder *f, const Guess *guess) {
    Part parts[LITERALS];
    for (int i = 0; i < guess->count; i++) parts[i] = f->fact[guess->fact[i]].part;
    int by = 0;
    f->join.work = 0;
    while (by < f->tables && !join(&f->join, f->table[by], parts, guess->count)) by++;
    f->effort -= 64 + f->join.work / 8;
    if (by == f->tables) return 0;
    Table *t = f->table[by];
    memmove(f->table + 1, f->table, by * sizeof t);
    f->table[0] = t;
    if (f->rows == ROWS) f->end = TOO_MANY;
    else nearest(f, t), add_row(f), f->effort -= 8 * f->facts;
    return 1;
}

/* --- hitting sets --- */

/* Return an element that is only compared with others, or -1; see facts.py. */
static int idle(const Finder *f, const Guess *guess) {
    u64 once = 0, twice = 0, pinned = 0, tied = 0;
    for (int i = 0; i < guess->count; i++) {
        const Fact *x = f->fact + guess->fact[i];
        twice |= once & x->mentions, once |= x->mentions, pinned |= x->pins, tied |= x->ties;
    }
    u64 found = once & ~pinned & ~(twice & tied);
    return found ? __builtin_ctzll(found) : -1;
}

/* Put the rows that a guess does not hit into `open`; return the shortest of them, or -1. */
static int open_rows(const Finder *f, const Guess *guess, u64 *open) {
    int shortest = -1;
    for (int w = 0; w * 64 < f->rows; w++) {
        u64 x = f->costlier[0][w];
        for (int i = 0; i < guess->count; i++) x &= ~f->hits[w][guess->fact[i]];
        for (open[w] = x; x; x &= x - 1) {
            int r = 64 * w + __builtin_ctzll(x);
            if (shortest < 0 || f->length[r] < f->length[shortest]) shortest = r;
        }
    }
    return shortest;
}

static int price_with(const Finder *f, const Fact *x, u64 elements) {
    int price = x->cost;
    for (u64 more = x->mentions & ~elements; more; elements |= more & -more, more &= more - 1) {
        u64 others = elements & f->alike[__builtin_ctzll(more)];
        price += others & (others - 1) ? THIRD : ONE_MORE;
    }
    return price;
}

/* Add facts to those that are picked until each row has one and no sample has them all, at a cost less
   than `below`, which is that of the `best` from then on. A fact that was tried is not tried again
   beside those after it. What was ruled out stays so when rows are added. */
static void branch(Finder *f, int cost, u64 elements) {
    u64 open[WORDS];
    int depth = f->pick.count, shortest, lonely = -1;
    while ((shortest = open_rows(f, &f->pick, open)) < 0 && is_refuted(f, &f->pick))
        if (f->end != FOUND) return;
    if (shortest < 0 && (lonely = idle(f, &f->pick)) < 0) {
        f->best = f->pick, f->below = f->best.price = cost;
        return;
    }
    u64 held = 0;
    for (int i = 0; i < depth; i++) held |= f->fact[f->pick.fact[i]].pins | f->fact[f->pick.fact[i]].ties;
    if (depth == LITERALS) return;
    /* a row that is not hit needs one of its facts; an idle element needs one that is about it */
    const int *among = lonely < 0 ? f->row[shortest] : 0;
    int count = among ? f->length[shortest] : f->facts, words = (f->rows + 63) / 64, k;
    f->effort -= 8 * words;
    for (k = 0; k < count && --f->effort >= 0 && f->end == FOUND; k++) {
        int i = among ? among[k] : k, w = 0;
        Fact *x = f->fact + i;
        if (cost + x->cost >= f->below) {
            f->beyond = 1;
            break;
        }
        if (x->banned || (!among && !((x->pins | x->ties | (x->mentions & held)) >> lonely & 1))) continue;
        int sum = cost + price_with(f, x, elements), left = f->below - sum;
        if (left >= MAX_COST) w = words;
        else if (left > 0 && (elements | x->mentions) & ~(held | x->pins | x->ties) & f->unheld[left]) left = 0;
        while (left > 0 && w < words && !(open[w] & f->costlier[left][w] & ~f->hits[w][i])) w++;
        x->banned = depth + 1;
        if (w < words) {
            f->beyond = 1;
            continue;
        }
        f->pick.fact[f->pick.count++] = i;
        branch(f, sum, elements | x->mentions);
        f->pick.count--;
    }
    while (k--) {
        Fact *x = f->fact + (among ? among[k] : k);
        if (x->banned == depth + 1) x->banned = 0;
    }
}

/* Pick facts until each row has one and no element is idle, each time that which hits most rows for
   what it costs; return whether these are few enough. */
static int cover(Finder *f, Guess *guess) {
    u64 elements = 0, open[WORDS];
    for (guess->count = 0;; guess->count++) {
        int shortest = open_rows(f, guess, open), lonely = shortest < 0 ? idle(f, guess) : -1, best = -1;
        if (shortest < 0 && lonely < 0) return 1;
        float most = 0;
        for (int k = 0; k < (lonely < 0 ? f->length[shortest] : f->facts); k++, f->effort -= 8) {
            int i = lonely < 0 ? f->row[shortest][k] : k, count = 1;
            if (f->fact[i].banned || (lonely >= 0 && !(f->fact[i].pins >> lonely & 1))) continue;
            for (int w = 0; w * 64 < f->rows; w++) count += __builtin_popcountll(f->hits[w][i] & open[w]);
            float worth = count * (16.0f + next_random(&f->join) % 8) / (1 + price_with(f, f->fact + i, elements));
            if (worth > most) most = worth, best = i;
        }
        if (best < 0 || guess->count == LITERALS) return 0;
        guess->fact[guess->count] = best, elements |= f->fact[best].mentions;
    }
}

/* Make the best explanation cheaper, by other facts in place of one or two of its own. */
static void local_search(Finder *f) {
    for (int before = NOTHING; f->best.price < before;) {
        Guess old = f->best;
        before = f->below = old.price;
        for (int pair = 0; pair < old.count * old.count && f->best.price == before; pair++) {
            int one = pair % old.count, other = one + pair / old.count, cost = 0;
            u64 elements = 0;
            f->pick.count = 0;
            for (int i = 0; i < old.count; i++) {
                if (i == one || i == other) continue;
                const Fact *x = f->fact + (f->pick.fact[f->pick.count++] = old.fact[i]);
                cost += price_with(f, x, elements), elements |= x->mentions;
            }
            if (other < old.count && f->effort >= 0 && f->end == FOUND) branch(f, cost, elements);
        }
    }
}

/* Find some facts that are in no sample together. They may not be the cheapest ones. */
static void greedily(Finder *f, long effort) {
    Guess guess;
    for (f->effort = effort; !f->best.count && f->effort-- >= 0 && f->end == FOUND;) {
        if (!cover(f, &guess) || is_refuted(f, &guess)) continue;
        u64 elements = guess.price = 0;
        for (int i = 0; i < guess.count; elements |= f->fact[guess.fact[i++]].mentions)
            guess.price += price_with(f, f->fact + guess.fact[i], elements);
        f->best = guess;
    }
    f->effort = effort;
    if (f->best.count) local_search(f);
}

/* Copy the best explanation, in the caller's numbering of the facts. */
static void export_best(const Finder *f, Guess *found) {
    *found = f->best;
    for (int i = 0; i < found->count; i++) found->fact[i] = f->fact[found->fact[i]].number;
}

/* Find the cheapest facts that are in none of the tables together and cost less than `most`. What they
   may cost is raised step by step, since most sets cost more (iterative deepening: Korf, 1985). If that
   takes more than `effort`, and any cost will do, others are found. */
int explain(Finder *f, Table **tables, int count, int most, long effort, Guess *found) {
    f->table = tables, f->tables = count, f->effort = effort, f->best.count = 0, f->beyond = 1;
    while (!f->best.count && f->beyond && f->floor < most && f->effort >= 0 && f->end == FOUND) {
        f->below = f->floor + STRIDE < most ? f->floor + STRIDE : most;
        f->beyond = f->pick.count = 0;
        branch(f, 0, 0);
        if (f->effort >= 0) f->floor = f->below;
    }
    int late = f->effort < 0;
    if (late && most == NOTHING) greedily(f, effort);
    export_best(f, found);
    return found->count ? FOUND : f->end != FOUND ? f->end : late ? TOO_MANY : NONE;
}

/* Put into `to` the facts that do as well in place of the one with this `number` in the last explanation,
   mention no further element and cost at most `more` extra; return how many, `room` at most. */
int instead(Finder *f, Table **tables, int count, int number, int more, int *to, int room) {
    Guess guess = {0};
    u64 elements = 0, open[WORDS];
    int found = 0;
    f->table = tables, f->tables = count;
    for (int i = 0; i < f->best.count; i++) {
        const Fact *x = f->fact + f->best.fact[i];
        elements |= x->mentions;
        if (x->number == number) more += x->cost;
        else guess.fact[guess.count++] = f->best.fact[i];
    }
    if (++guess.count != f->best.count) return 0;
    for (int i = 0; i < f->facts && f->fact[i].cost <= more && found < room && f->end == FOUND; i++) {
        if (f->fact[i].banned || f->fact[i].number == number || f->fact[i].mentions & ~elements) continue;
        guess.fact[guess.count - 1] = i;
        if (open_rows(f, &guess, open) < 0 && idle(f, &guess) < 0 && !is_refuted(f, &guess)) to[found++] = f->fact[i].number;
    }
    return found;
}

/* Make an explanation cheaper that was `found` at other costs. It stays if one of its facts is not there. */
void cheapen(Finder *f, Table **tables, int count, long effort, Guess *found) {
    u64 elements = f->best.count = f->best.price = 0;
    f->table = tables, f->tables = count, f->effort = effort;
    for (int i = 0; i < f->facts; i++)
        for (int k = 0; k < found->count; k++) {
            if (f->fact[i].number != found->fact[k]) continue;
            f->best.fact[f->best.count++] = i;
            f->best.price += price_with(f, f->fact + i, elements), elements |= f->fact[i].mentions;
        }
    if (f->best.count == found->count) local_search(f), export_best(f, found);
    else f->best.count = 0;
}
