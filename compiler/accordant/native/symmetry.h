/* Fingerprints.

   That of a state is the sum (exclusive or) of those of its words, so a step changes it by what it
   has changed. With one word it is one to one.

   In a symmetric instance states that differ only in names have one fingerprint. Each bit that is
   set is a fact about some elements (nodes, values) that the instance can't tell apart. The colour
   of an element is the sum of the facts about it alone, and, as long as two have the same, of those
   it shares with others, which stand for these with their colours. Where all colours are different,
   the coloured facts say what the state is but for names. So they do where two elements of one
   colour can be exchanged without changing the state. Where they can't, each of them is given a
   colour of its own in turn, and the least result counts. (Brendan McKay, Practical Graph
   Isomorphism, 1981.) */

INLINE u64 of_word(u64 x, u32 i) { return scrambled(x + (i + 1) * 0x9E3779B97F4A7C15ull); }

static u64 fingerprint(const u64 *s) {
    u64 print = 0;
    for (u32 i = 0; i < W; i++) print ^= of_word(s[i], i);
    return print ? print : 1;
}

#if SYMMETRIC

/* Written for the instance: ABOUT, how many elements one fact is about at most; `cells`, where the
   bits of each symbol are; and `same_sort`, the first element of the sort of each element. What a
   column is `about` is the number of the first element of its sort, 0 if that is not symmetric, and
   -1 - n for the lists or maps of `ranges[n]` if they hold symmetric elements. */

typedef struct { u64 key; u8 count, at[ABOUT]; } Fact;
static Fact facts[W * 64];
static u64 shared[W];                           /* bits that are about several elements */
static int any_shared = SPARSE;
static u8 prepared[W];

/* Add a column's value to a fact. Its elements count by the order in which they first occur. */
static void add_column(Fact *fact, int about, u64 place) {
    if (about > 0) {
        u32 element = about + place, again = 0;
        if (element > ELEMENTS || same_sort[element] != about) return; /* a bit that pads a value */
        while (again < fact->count && fact->at[again] != element) again++;
        fact->key = scrambled(fact->key + again + 1);
        if (again == fact->count) fact->at[fact->count++] = element;
        return;
    }
#if RANGES
    const Range *r = ranges + (about ? -1 - about : 0);
    if (about && place < r->size) {
        u32 count = length_of(0, r, place);
        fact->key = scrambled(fact->key + count + 77);
        for (u32 i = 0; i < count; i++)
            for (int k = 0; k < r->columns; k++)
                add_column(fact, r->about[k], element_at(0, r, place, i, k));
        return;
    }
#endif
    fact->key = scrambled(fact->key + place + 77);
}

/* Find out what the bits of a word are about. Several workers may do so at once, with one result. */
static void prepare_word(u32 i) {
    u64 several = 0;
    for (u32 at = i * 64; i >= ZONE && at < i * 64 + 64; at++) facts[at].key = scrambled(at + 1);
    for (u32 c = 0; c < SYMBOLS; c++) {
        u32 start = cells[c].start, end = start + cells[c].rows * cells[c].width;
        for (u32 at = start > i * 64 ? start : i * 64; at < end && at < i * 64 + 64; at++) {
            u32 row = (at - start) / cells[c].width, b = (at - start) % cells[c].width;
            Fact fact = {scrambled((c + 1) * 0x9E3779B97F4A7C15ull + b + 1), 0, {0}};
            for (u32 k = 0; k < cells[c].columns; k++)
                add_column(&fact, cells[c].about[k], row / cells[c].strides[k] % cells[c].sizes[k]);
            facts[at] = fact;
            several |= (u64)(fact.count > 1) << (at & 63);
        }
    }
    shared[i] = several;
    if (!SPARSE && several) any_shared = 1;
    __atomic_store_n(&prepared[i], 1, __ATOMIC_RELEASE);
}

/* Most words of sparse states are never used: those are prepared when their facts are first counted. */
static void prepare_facts(void) {
    for (u32 i = 0; i < W && !SPARSE; i++) prepare_word(i);
}

INLINE u64 in_place(u64 x, u32 place) { return x * (2 * place + 0x9E3779B97F4A7C15ull); }

/* Add a word's facts to the sums, or take them away. */
INLINE void count_facts(u64 *sums, u64 word, u32 i, u64 sign) {
    if (SPARSE && word && !__atomic_load_n(&prepared[i], __ATOMIC_ACQUIRE)) prepare_word(i);
    for (; word; word &= word - 1) {
        const Fact *fact = &facts[i * 64 + FIRST(word)];
        if (!fact->count) sums[0] += sign * fact->key;
        for (u32 k = 0; k < fact->count; k++) sums[fact->at[k]] += sign * in_place(fact->key, k);
    }
}

INLINE u64 coloured(const Fact *fact, const u64 *colours) {
    u64 sum = fact->key;
    for (u32 k = 0; k < fact->count; k++) sum += in_place(colours[fact->at[k]], k + 8);
    return scrambled(sum);
}

/* The words with facts about several elements. */
#if SPARSE
typedef struct { u32 count, *at; u64 *bits; } Shared;
#else
typedef struct { u32 count, at[W]; u64 bits[W]; } Shared;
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
    for (u32 i_ = 0; i_ < (found)->count; i_++)                                                    \
        for (u64 some_ = (found)->bits[i_]; some_; some_ &= some_ - 1)                             \
            for (const Fact *fact = &facts[(found)->at[i_] * 64 + FIRST(some_)]; fact; fact = 0)

/* Whether a state stays the same when two elements with the same facts of their own change names. */
static int exchangeable(const Shared *found, u32 x, u32 y) {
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

/* Colour elements by those they share facts with, as long as that tells more of them apart. */
static void refine(const Shared *found, u64 *colours) {
    for (u32 used = colours_used(colours), before = 0; used > before && used < ELEMENTS;) {
        u64 more[ELEMENTS + 1] = {0};
        EACH_SHARED(found, fact) {
            u64 value = coloured(fact, colours);
            for (u32 k = 0; k < fact->count; k++) more[fact->at[k]] += in_place(value, k);
        }
        for (u32 x = 1; x <= ELEMENTS; x++) colours[x] = scrambled(colours[x] + more[x]);
        before = used;
        used = colours_used(colours);
    }
}

/* The least fingerprint of all ways to tell apart elements that have one colour and can't be
   exchanged. `same`: how many ways to exchange names leave the state as it is. */
static u64 least_print(const Shared *found, u64 *colours, u64 *same) {
    refine(found, colours);
    u32 first = 0;                              /* of the class with the least colour */
    for (u32 x = 1; x <= ELEMENTS; x++)
        for (u32 y = same_sort[x]; y < x; y++)
            if (colours[x] == colours[y] && (!first || colours[y] < colours[first]) &&
                !exchangeable(found, x, y)) first = y;
    if (!first) {
        u64 print = colours[0];
        *same = 1;
        for (u32 x = 1; x <= ELEMENTS; x++) {
            u32 alike = 1;
            for (u32 y = same_sort[x]; y < x; y++) alike += colours[y] == colours[x];
            *same *= alike;
            print += scrambled(colours[x]);
        }
        EACH_SHARED(found, fact) print += coloured(fact, colours);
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

/* `sums`: of the facts about each element. `w`: the worker whose next state it is, if any. `names`:
   how many states there are that differ from this one in names alone, with it. */
static u64 symmetric_print(const u64 *t, const u64 *sums, const Worker *w, u64 *names) {
    u64 colours[ELEMENTS + 1], same;
    Shared found;
    found.count = 0;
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

/* The fingerprint by which a state is known. */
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
