/* Fingerprints of states, and symmetry reduction by canonical labelling.

   A fingerprint is the exclusive or of the hashes of a state's words, so it can be updated
   incrementally. For a state of one word it is injective.

   In a symmetric instance all permutations of a state have one fingerprint. It is computed by
   colour refinement and individualization (Brendan McKay, Practical Graph Isomorphism, 1981). Each
   set bit is a *fact* about some symmetric elements: nodes or opaque values. An element's colour
   starts as the sum of the hashes of its facts. While two colours are equal, the facts that an
   element shares with others refine them. Once all colours differ, the coloured facts identify the
   state up to symmetry. Elements of one colour whose exchange is an automorphism are coloured apart
   in any order. Otherwise each is individualized in turn, and the least result is taken.

   The entries of a map have no order, so its hash is the sum of those of its entries. The odd
   multiplier below is 2^64 divided by the golden ratio; 77 and 99 are arbitrary salts. */

INLINE u64 of_word(u64 x, u32 i) { return scrambled(x + (i + 1) * 0x9E3779B97F4A7C15ull); }

static u64 fingerprint(const u64 *s) {
    u64 print = 0;
    for (u32 i = 0; i < W; i++) print ^= of_word(s[i], i);
    return print ? print : 1;
}

#if SYMMETRIC

/* Written for the instance: ABOUT, how often one fact mentions elements at most; DEPTH, one more
   than maps are nested; `cells`, where the
   bits of each symbol are; and `same_sort`, the first element of the sort of each element. What a
   column is `about` is the number of the first element of its sort, 0 if that is not symmetric, and
   -1 - n for the lists or maps of `ranges[n]` if they hold symmetric elements. */

/* `weight`: a hash of where in a fact an element stands. Entries open before and close after it. */
typedef struct { u64 weight; u8 element, opens, closes; } Mention;

/* `key`: a hash of the fact without its elements. `count`: 1 if it mentions only one, however often. */
typedef struct { u64 key; u32 count, nested; Mention at[ABOUT]; } Fact;

static Fact *facts[W];                          /* by word; see `prepare_word` */
static u64 shared[W];                           /* bits that are about several elements */
static int any_shared = SPARSE;

/* Return a hash of a column's value without its elements. Add these to `fact`, if there is one. */
static u64 add_column(Fact *fact, int about, u64 place, u64 path) {
    if (about > 0) {
        u32 element = about + place;
        if (element > ELEMENTS || same_sort[element] != about) return 0; /* a bit that pads a value */
        if (fact) fact->at[fact->count++] = (Mention){scrambled(path) | 1, element};
        return 0;
    }
#if RANGES
    const Range *r = ranges + (about ? -1 - about : 0);
    if (about && place < r->size) {
        u64 key = 0;
        for (u32 i = 0, count = length_of(0, r, place); i < count; i++) {
            u64 row = r->is_map ? 1 : i + 1;
            u32 first = fact ? fact->count : 0;
            for (int k = 0; k < r->columns; k++)
                row = scrambled(row + add_column(0, r->about[k], element_at(0, r, place, i, k), 0));
            for (int k = 0; k < r->columns && fact; k++)
                add_column(fact, r->about[k], element_at(0, r, place, i, k), scrambled(path + row) + k);
            if (fact && r->is_map && fact->count > first + 1)
                fact->at[first].opens++, fact->at[fact->count - 1].closes++, fact->nested = 1;
            key += row;
        }
        return scrambled(key + 77);
    }
#endif
    return scrambled(place + 77);
}

/* Find out what the bits of a word are about. Several workers may do so at once, with one result. */
static const Fact *prepare_word(u32 i) {
    Fact *own = calloc(64, sizeof(Fact)), *other = 0;
    u64 several = 0;
    if (!own) abort();
    for (u32 b = 0; i >= ZONE && b < 64; b++) own[b].key = scrambled(i * 64 + b + 1);
    for (u32 c = 0; c < SYMBOLS; c++) {
        u32 start = cells[c].start, end = start + cells[c].rows * cells[c].width;
        for (u32 at = start > i * 64 ? start : i * 64; at < end && at < i * 64 + 64; at++) {
            u32 row = (at - start) / cells[c].width, b = (at - start) % cells[c].width, alone = 1;
            Fact *fact = own + at % 64;
            fact->key = scrambled((c + 1) * 0x9E3779B97F4A7C15ull + b + 1);
            for (u32 k = 0; k < cells[c].columns; k++) {
                u32 place = row / cells[c].strides[k] % cells[c].sizes[k];
                fact->key = scrambled(fact->key + add_column(fact, cells[c].about[k], place, fact->key) + 1);
            }
            for (u32 k = 1; k < fact->count; k++) alone &= fact->at[k].element == fact->at[0].element;
            if (fact->count && alone) fact->count = fact->at[0].weight = 1;
            several |= (u64)(fact->count > 1) << at % 64;
        }
    }
    shared[i] = several;
    if (!SPARSE && several) any_shared = 1;
    if (__atomic_compare_exchange_n(&facts[i], &other, own, 0, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE)) return own;
    return free(own), other;
}

static void forget_facts(void) {
    for (u32 i = 0; i < W; i++)
        if (facts[i]) free(facts[i]), facts[i] = 0;
}

/* Most words of sparse states are never used: those are prepared when their facts are first counted. */
static void prepare_facts(void) {
    for (u32 i = 0; i < W && !SPARSE; i++) prepare_word(i);
}

/* Add a word's facts to the sums, or take them away. */
INLINE void count_facts(u64 *sums, u64 word, u32 i, u64 sign) {
    const Fact *own = __atomic_load_n(&facts[i], __ATOMIC_ACQUIRE);
    if (SPARSE && word && !own) own = prepare_word(i);
    for (; word; word &= word - 1) {
        const Fact *fact = own + FIRST(word);
        if (!fact->count) sums[0] += sign * fact->key;
        for (u32 k = 0; k < fact->count; k++) sums[fact->at[k].element] += sign * fact->key * fact->at[k].weight;
    }
}

INLINE u64 coloured(const Fact *fact, const u64 *colours) {
    u64 sum = fact->key, outer[DEPTH], *top = outer;
    for (const Mention *m = fact->at; m < fact->at + fact->count; m++) {
        for (u32 n = DEPTH > 1 && fact->nested ? m->opens : 0; n--; sum = 0) *top++ = sum;
        sum += colours[m->element] * m->weight;
        for (u32 n = DEPTH > 1 && fact->nested ? m->closes : 0; n--;) sum = *--top + scrambled(sum);
    }
    return scrambled(sum);
}

/* The words with facts about several elements, and how many `passes` have read them. */
#if SPARSE
typedef struct { u32 count, passes, *at; u64 *bits; } Shared;
#else
typedef struct { u32 count, passes, at[W]; u64 bits[W]; } Shared;
#endif

INLINE void note_shared(Shared *found, const u64 *t, u32 i) {
    if (!t[i] || !(t[i] & shared[i])) return;
    found->at[found->count] = i;
    found->bits[found->count++] = t[i] & shared[i];
}

static void find_shared(Shared *found, const u64 *t, const Worker *w) {
    if (SMALL || !w) {
        for (u32 i = 0; i < W; i++) note_shared(found, t, i);
        return;
    }
    EACH_WORD(i, &w->held) note_shared(found, t, i);
    EACH_WORD(i, &w->dirty) if (!has_word(&w->held, i)) note_shared(found, t, i);
}

#define EACH_SHARED(found, fact)                                                                  \
    for (u32 i_ = ((found)->passes++, 0); i_ < (found)->count; i_++)                               \
        for (u64 some_ = (found)->bits[i_]; some_; some_ &= some_ - 1)                             \
            for (const Fact *fact = facts[(found)->at[i_]] + FIRST(some_); fact; fact = 0)

/* Whether swapping two elements that have the same unary facts is an automorphism of the state. */
static int exchangeable(Shared *found, u32 x, u32 y) {
    u64 names[ELEMENTS + 1], sum = 0;
    for (u32 i = 0; i <= ELEMENTS; i++) names[i] = scrambled(i + 99);
    for (int round = 0; round < 2; round++) {
        EACH_SHARED(found, fact) {
            u64 value = coloured(fact, names);
            sum += round ? -value : value;
        }
        u64 name = names[x];
        names[x] = names[y], names[y] = name;
    }
    return !sum;
}

static u32 colours_used(const u64 *colours) {
    u32 count = 0;
    for (u32 x = 1; x <= ELEMENTS; x++) {
        u32 y = same_sort[x];
        while (colours[y] != colours[x]) y++;
        count += x == y;
    }
    return count;
}

/* Colour refinement: recolour elements by those they share facts with, until no class splits. */
static void refine(Shared *found, u64 *colours) {
    for (u32 used = colours_used(colours), before = 0; used > before && used < ELEMENTS;) {
        u64 more[ELEMENTS + 1] = {0};
        EACH_SHARED(found, fact) {
            u64 value = coloured(fact, colours);
            for (u32 k = 0; k < fact->count; k++) more[fact->at[k].element] += value * fact->at[k].weight;
        }
        for (u32 x = 1; x <= ELEMENTS; x++) colours[x] = scrambled(colours[x] + more[x]);
        before = used;
        used = colours_used(colours);
    }
}

/* The least fingerprint over all ways to individualize elements that have one colour and are not
   exchangeable. `same` gets the number of automorphisms of the state. */
static u64 least_print(Shared *found, u64 *colours, u64 *same) {
    refine(found, colours);
    u32 first = 0;                              /* of the class with the least colour */
    for (u32 x = 1; x <= ELEMENTS; x++)
        for (u32 y = same_sort[x]; y < x; y++)
            if (colours[x] == colours[y] && (!first || colours[y] < colours[first]) &&
                !exchangeable(found, x, y)) first = y;
    if (!first) {
        u64 print = colours[0], own[ELEMENTS + 1];
        *same = 1;
        for (u32 x = 1; x <= ELEMENTS; x++) {
            u32 alike = 1;
            for (u32 y = same_sort[x]; y < x; y++) alike += colours[y] == colours[x];
            *same *= alike;
            print += own[x] = scrambled(colours[x] + alike);
        }
        EACH_SHARED(found, fact) print += coloured(fact, own);
        return scrambled(print);
    }
    u64 least = 0, prints[ELEMENTS + 1], ways[ELEMENTS + 1];
    for (u32 x = same_sort[first]; x <= ELEMENTS && same_sort[x] == same_sort[first]; x++) {
        if (colours[x] != colours[first]) continue;
        u32 y = same_sort[first];               /* with an earlier one it would be the same */
        while (y < x && (colours[y] != colours[x] || !exchangeable(found, x, y))) y++;
        if (y < x) {
            prints[x] = prints[y], ways[x] = ways[y];
        } else {
            u64 chosen[ELEMENTS + 1];
            memcpy(chosen, colours, sizeof chosen);
            chosen[x] = scrambled(chosen[x] + 1);
            prints[x] = least_print(found, chosen, &ways[x]);
        }
        if (!least || prints[x] < least) least = prints[x], *same = 0;
        if (prints[x] == least) *same += ways[x];
    }
    return least;
}

/* `sums`: of the facts about each element. `w`: the worker whose next state it is, if any. `names`
   gets the size of the state's orbit. */
static u64 symmetric_print(const u64 *t, const u64 *sums, Worker *w, u64 *names) {
    u64 colours[ELEMENTS + 1], same;
    Shared found;
    found.count = found.passes = 0;
#if SPARSE
    u32 most = w ? w->held.count + w->dirty.count + 1 : 1;
    for (u32 i = 0; !w && i < W; i++) most += t[i] != 0;
    u32 at[most];
    u64 bits[most];
    found.at = at, found.bits = bits;
#endif
    if (any_shared) find_shared(&found, t, w);
    for (u32 x = 0; x <= ELEMENTS; x++) colours[x] = scrambled(sums[x] + same_sort[x]);
    u64 print = least_print(&found, colours, &same);
    for (u32 i = 0; w && found.passes > 2 && i < found.count; i++)
        w->effort += found.passes * __builtin_popcountll(found.bits[i]);
    *names = 1;
    for (u32 x = 1; x <= ELEMENTS; x++) *names *= x - same_sort[x] + 1;
    *names /= same;
    return print ? print : 1;
}

static void sum_facts(u64 *sums, const u64 *s) {
    memset(sums, 0, (ELEMENTS + 1) * 8);
    for (u32 i = 0; i < W; i++) count_facts(sums, s[i], i, 1);
}

#endif

/* The fingerprint under which a state is stored. */
static u64 print_of_state(const u64 *s, u64 *names) {
#if SYMMETRIC
    u64 sums[ELEMENTS + 1];
    sum_facts(sums, s);
    return symmetric_print(s, sums, 0, names);
#else
    *names = 1;
    return fingerprint(s);
#endif
}
