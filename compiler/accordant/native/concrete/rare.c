/* The kinds of steps that all searches have taken, and points after them. A bug is often a few steps
 * after a rare one, and a search from the initial state would seldom get there again.
 *
 * A kind is a move with the data that it changes, and the members of enums in the changed rows.
 */
enum { MOST_KINDS = 1 << 12, MOST_EXAMPLES = 1 << 13, CHOICE = 2 };

/* The cheapest point after so many alike steps. `next`: another example of its kind. */
typedef struct Example { uint64_t key; Point *point; double count; struct Example *next; } Example;
typedef struct { uint64_t key; double weight, count; int examples; Example *first; } StepKind;

static struct {
    StepKind kinds[2 * MOST_KINDS], *known[MOST_KINDS];
    Example examples[2 * MOST_EXAMPLES];
    int kind_count, example_count;
} rare;

static void note_step(Point *p) {
    uint64_t key = mix(p->kind, p->move + 1), own = mix(mix(key, p->changes), p->start->instance);
    StepKind *kind = rare.kinds + key % COUNT(rare.kinds);
    Example *example = rare.examples + own % COUNT(rare.examples);
    while (kind->first && kind->key != key)
        kind = rare.kinds + (kind - rare.kinds + 1) % COUNT(rare.kinds);
    while (example->point && example->key != own)
        example = rare.examples + (example - rare.examples + 1) % COUNT(rare.examples);
    if (!example->point) {
        if (rare.example_count == MOST_EXAMPLES || rare.kind_count == MOST_KINDS) {
            kind->count += kind->first != NULL;
            return;
        }
        if (!kind->first) kind->key = key, rare.known[rare.kind_count++] = kind;
        *example = (Example){own, p, 0, kind->first};
        kind->first = example, kind->examples++, rare.example_count++;
    }
    kind->count++, example->count++;
    const Point *best = example->point;
    if (p->faults > best->faults || (p->faults == best->faults && p->depth > best->depth)) return;
    example->point = kept(p);
    /* A step that needs faults, or that changes no data, is rare only because walks avoid it. */
    enum Kind step = spec->moves.at[p->move].kind;
    int faults = p->faults + (step == DELAY || step == LANDING);
    double weight = (faults > 1 ? 0.0625 : faults ? 0.25 : 1) * (p->kind % 2 ? 1 : 0.3);
    if (weight > kind->weight) kind->weight = weight;
}

static double price(const Example *one) {
    return one->count * (1 + one->point->faults) * (10 + one->point->depth);
}

/* Returns where a search may begin: after a rare step, which few faults and steps reach. */
static Point *rare_point(void) {
    StepKind *kind = NULL;
    Example *best = NULL;
    double sum = 0;
    TIMES(i, rare.kind_count) {
        double weight = rare.known[i]->weight / (rare.known[i]->count + CHOICE);
        if (uniform() * (sum += weight) < weight) kind = rare.known[i];
    }
    cx.work += 3 * rare.kind_count;
    if (!kind) return NULL;
    TIMES(i, 3) {
        Example *one = kind->first;
        for (int skipped = below(kind->examples); skipped--;) one = one->next;
        if (!best || price(one) < price(best)) best = one;
    }
    kind->count += CHOICE, best->count += CHOICE;
    return best->point;
}
