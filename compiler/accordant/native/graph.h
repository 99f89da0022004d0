/* The labelled state graph of an instance, and the two questions that liveness asks of it.

   States are numbered in breadth-first order and compared whole, not by fingerprint. The bits of a
   successor from LABELS on are labels (see the module `fairness`): three groups of EVENTS bits for
   the events that are enabled, taken and sent, then two of ROWS bits for the property's formulas.
   Actions from STEPS on set labels only. The module `fair_cycles` has the same search for fair
   cycles in Python, which builds the counterexample; tests compare the two.

   A state *covers* another that differs from it only by lacking some `monotone` bits. It has all
   steps of the other, to states that again cover. So covered states get no edges and no labels,
   and a state with such bits gets only the edge by which it is found.

   A graph may begin with the states of an execution, its *seeds*. All steps between them are edges.
   Other steps are edges only from the later seeds on, and only if their action is not skipped.

   Renewals are further edges, which rearrange the bits of a state; see renewal.py. */

#define WORDS(bits) ((bits) / 64 + 1)
#define SW WORDS(LABELS)
#define EW WORDS(EVENTS)
#define RW WORDS(ROWS)
#define EACH(k) for (u32 k = 0; k < EW; k++)

typedef struct { u64 took[EW], sent[EW]; u32 lasts, action; } Kind;
typedef struct { u64 can[EW], here[EW], before[RW], after[RW]; } Mark;
typedef struct { void *data; u64 count, room; } List;
typedef struct { List items; u32 *table; u64 slots; } Set;
typedef struct { u32 from, to; u64 unsent[EW]; } Task;
typedef struct { u64 source, target, width, places; } Move;  /* `places` is an offset plus 1, or 0 */
typedef struct {
    u64 tested[SW], expected[SW], copied[SW], filled[SW];
    u64 needed[EW], blocking[EW], took[EW], sent[EW];
    u64 action, first_move, moves, alike;       /* the pairs that are `alike` follow the moves */
} Renewal;

static struct {
    Set states, kinds, marks, shapes;           /* shapes: states without their monotone bits */
    List ends, targets, by, parents, marked, tasks, scratch, reverse;
    List heads, peers;                          /* by shape, a chain of the uncovered states */
    const Renewal *renewals, *renewals_end;     /* these four belong to the caller */
    const Move *moves;
    const u32 *places;
    u64 frozen[SW];
    u8 skipped[STEPS + 1], ran[STEPS + 1];      /* ran: whether the action has had a step */
    u32 seeds, branching;                       /* the number of seeds, and of the first later one */
    int probing;                                /* whether only a covering successor is wanted */
    Mark mark;
    jmp_buf full;
    double deadline;
} G;
static Worker worker;

#define AT(list, i) ((u32 *)G.list.data)[i]
#define FIRST_EDGE(s) ((s) ? AT(ends, (s) - 1) : 0)
#define EDGES(e, s) for (u32 e = FIRST_EDGE(s); e < AT(ends, s); e++)
#define KIND(e) ((Kind *)G.kinds.items.data + AT(by, e))
#define MARK(s) ((Mark *)G.marks.items.data + AT(marked, s))
#define STATE(s) ((u64 *)G.states.items.data + (u64)(s) * SW)
#define COVERED (~0u)                           /* in `peers`; a chain ends in 0, the initial state */
#define BLOCKED 0xffffffffu
#define HAS(words, i) ((words)[(i) / 64] >> (i) % 64 & 1)

static void *checked(void *memory) {
    if (!memory) longjmp(G.full, 1);
    return memory;
}

static inline void append(List *list, const void *item, u64 size) {
    if (list->count == list->room)
        list->data = checked(realloc(list->data, (list->room = 2 * list->room + 64) * size));
    memcpy((char *)list->data + list->count++ * size, item, size);
}

static void push(List *list, u32 number) { append(list, &number, sizeof number); }

static u32 *zeroed(List *list, u64 count) {
    free(list->data);
    return checked(list->data = calloc(count + 1, sizeof(u32)));
}

static inline int same(const u64 *a, const u64 *b, u32 words) {
    while (words--) if (a[words] != b[words]) return 0;
    return 1;
}

static u32 *slot(Set *set, const u64 *item, u32 words) {
    u64 hash = 0;
    for (u32 i = 0; i < words; i++) if (item[i]) hash = scrambled(hash + i) ^ item[i];
    for (hash = scrambled(hash);; hash++) {
        u32 *at = set->table + (hash & (set->slots - 1));
        if (!*at || same((u64 *)set->items.data + (u64)(*at - 1) * words, item, words)) return at;
    }
}

/* The number of an item, which is added if it is new. */
static u32 intern(Set *set, const void *item, u32 size) {
    if (2 * set->items.count >= set->slots) {
        free(set->table);
        set->slots = set->slots ? 4 * set->slots : 1024;
        checked(set->table = calloc(set->slots, sizeof(u32)));
        for (u64 i = 0; i < set->items.count; i++)
            *slot(set, (u64 *)set->items.data + i * (size / 8), size / 8) = i + 1;
    }
    u32 *at = slot(set, item, size / 8);
    if (!*at) append(&set->items, item, size), *at = set->items.count;
    return *at - 1;
}

INLINE void add_bits(u64 *to, const u64 *t, u32 first, u32 count) {
    for (u32 i = 0; i < count; i += 64) to[i / 64] |= bits(t, first + i, count - i < 64 ? count - i : 64);
}

/* The events of the step stay enabled, and so is the first event, which stands for such steps. */
void left_range(Worker *w, u64 *t) {
    add_bits(G.mark.can, t, LABELS, EVENTS);
    G.mark.can[0] |= 1;
}

void note_limit(u64 why) { G.mark.can[0] |= 1; }

void look_at_clock(Worker *w) {
    if (seconds() > G.deadline) longjmp(w->late, 1);
}

static int has_monotone(const u64 *s) {
    for (u32 i = 0; i < SW; i++) if (s[i] & monotone[i]) return 1;
    return 0;
}

static int covers(const u64 *a, const u64 *b) {
    for (u32 i = 0; i < SW; i++) if ((a[i] ^ b[i]) & ~(a[i] & monotone[i])) return 0;
    return 1;
}

/* The number of a state, which is added if it is new; COVERED if a known one covers it. */
static u32 number_of(const u64 *state, u32 from) {
    u32 *head = 0;
    if (has_monotone(state)) {
        u64 shape[SW];
        for (u32 i = 0; i < SW; i++) shape[i] = state[i] & ~monotone[i];
        u32 number = intern(&G.shapes, shape, sizeof shape);
        if (number == G.heads.count) push(&G.heads, 0);
        for (u32 *at = head = &AT(heads, number), s; (s = *at);)
            if (covers(STATE(s), state)) return COVERED;
            else if (covers(state, STATE(s))) *at = AT(peers, s), AT(peers, s) = COVERED;
            else at = &AT(peers, s);
    }
    u32 to = intern(&G.states, state, SW * 8);
    if (to < G.parents.count) return to;
    push(&G.parents, from), push(&G.peers, head ? *head : 0);
    return head ? *head = to : to;
}

void successor(Worker *w, u64 *t, u32 action) {
    if (AT(peers, G.ends.count) == COVERED) return;
    add_bits(G.mark.can, t, LABELS, EVENTS);
    if (action >= STEPS) {
        add_bits(G.mark.before, t, LABELS + 3 * EVENTS, ROWS);
        add_bits(G.mark.after, t, LABELS + 3 * EVENTS + ROWS, ROWS);
        return;
    }
    Kind kind = {.lasts = lasts[action]};
    u64 state[SW] = {0};
    add_bits(G.mark.here, t, LABELS, EVENTS);
    add_bits(kind.took, t, LABELS + EVENTS, EVENTS);
    add_bits(kind.sent, t, LABELS + 2 * EVENTS, EVENTS);
    add_bits(state, t, 0, LABELS);
    G.ran[action] = 1;
    if ((G.skipped[action] || G.ends.count < G.branching) && *slot(&G.states, state, SW) - 1 >= G.seeds) return;
    for (u32 i = 0; i < SW; i++) if ((state[i] ^ w->s[i]) & G.frozen[i]) return;
    int stays = same(state, w->s, SW);
    if (stays ? has_monotone(state) : G.probing && !covers(state, w->s)) return;
    u32 from = G.ends.count, to = stays ? from : number_of(state, from);
    if (to != COVERED) push(&G.targets, to), push(&G.by, intern(&G.kinds, &kind, sizeof kind));
}

void set_renewals(const Renewal *renewals, u64 count, const Move *moves, const u32 *places, const u64 *frozen) {
    G.renewals = renewals;
    G.renewals_end = renewals + count;
    G.moves = moves;
    G.places = places;
    memcpy(G.frozen, frozen, sizeof G.frozen);
}

void skip_action(u32 action) { G.skipped[action] = 1; }

/* Add the edge of a renewal to the state that is being expanded, if it applies. */
static void renew(const Renewal *renewal, const u64 *old) {
    u64 state[SW + 1] = {0}, sends = 0;
    for (u32 i = 0; i < SW; i++) {
        if ((old[i] & renewal->tested[i]) != renewal->expected[i]) return;
        state[i] = old[i] & renewal->copied[i] | renewal->filled[i];
    }
    EACH(k) if ((G.mark.can[k] & (renewal->needed[k] | renewal->blocking[k])) != renewal->needed[k]) return;
    for (u64 i = 0; i < renewal->alike; i++) {
        const Move *pair = G.moves + renewal->first_move + renewal->moves + i;
        if (bits(old, pair->source, pair->width) != bits(old, pair->target, pair->width)) return;
    }
    for (u64 i = 0; i < renewal->moves; i++) {
        const Move *move = G.moves + renewal->first_move + i;
        u64 value = bits(old, move->source, move->width), shift = move->target % 64;
        if (move->places && (value = G.places[move->places - 1 + value]) == BLOCKED) return;
        state[move->target / 64] |= value << shift;
        if (shift) state[move->target / 64 + 1] |= value >> (64 - shift);
    }
    int stays = same(state, old, SW);
    Kind kind = {.lasts = 1, .action = renewal->action};
    EACH(k) {
        kind.took[k] = stays ? 0 : renewal->took[k];
        sends |= kind.sent[k] = renewal->sent[k];
    }
    if (stays && !sends) return;
    u32 from = G.ends.count, to = stays ? from : number_of(state, from);
    if (to == COVERED) return;
    push(&G.targets, to);
    push(&G.by, intern(&G.kinds, &kind, sizeof kind));
}

/* Expand states until there are so many expanded states or edges, or `time` is over. Like all that
   follows it returns -1 if memory runs out. */
int expand(u64 states, u64 edges, double time) {
    if (setjmp(G.full)) return -1;
    if (setjmp(worker.late)) {                  /* the state is expanded again by the next call */
        G.targets.count = G.by.count = FIRST_EDGE(G.ends.count);
        worker.cases = 0;
        return 0;
    }
    G.deadline = seconds() + time;
    if (!G.parents.count) number_of(first_state, 0);
    while (G.ends.count < G.parents.count && G.ends.count < states && G.by.count < edges) {
        memcpy(worker.s, STATE(G.ends.count), SW * 8);
        G.mark = (Mark){0};
        for (G.probing = has_monotone(worker.s); G.probing >= 0; G.probing--)
            for (u32 f = 0; f < FUNCTIONS && AT(peers, G.ends.count) != COVERED; f++) actions[f].take(&worker);
        if (AT(peers, G.ends.count) == COVERED) memset(&G.mark, 0, sizeof G.mark);
        else for (const Renewal *one = G.renewals; one != G.renewals_end; one++) renew(one, worker.s);
        push(&G.marked, intern(&G.marks, &G.mark, sizeof G.mark));
        push(&G.ends, G.by.count);
        if (G.ends.count % 16 == 0 && seconds() > G.deadline) break;
    }
    return 0;
}

static List *const lists[] = {&G.states.items, &G.kinds.items, &G.marks.items, &G.ends, &G.targets,
                              &G.by, &G.parents, &G.marked, &G.tasks, &G.scratch, &G.reverse,
                              &G.shapes.items, &G.heads, &G.peers};
u64 count_of(u64 list) { return lists[list]->count; }
void *data_of(u64 list) { return lists[list]->data; }
u32 find(const u64 *state) { return *slot(&G.states, state, SW); }  /* its number plus 1, or 0 */

void end(void) {
    for (u32 i = 0; i < sizeof lists / sizeof *lists; i++) free(lists[i]->data);
    free(G.states.table), free(G.kinds.table), free(G.marks.table), free(G.shapes.table);
    free_pool(&worker.pool);
    memset(&G, 0, sizeof G);
}

/* Begin again with `count` seeds, the first of which is the initial state. `later`: see above. */
int seed(const u64 *states, u64 count, u64 later) {
    end();
    if (setjmp(G.full)) return -1;
    G.branching = ~0u;
    for (u32 i = 0, last = 0; i < count; i++) {
        last = number_of(states + (u64)i * SW, last);
        if (i >= later && last < G.branching) G.branching = last;
    }
    return G.seeds = G.parents.count;
}

int has_run(u32 action) { return G.ran[action]; }

/* --- fair cycles ------------------------------------------------------------------------------ */

enum { DUE = 1, COMES = 2, FAIR = 4 };

static int allowed(const Kind *kind, const u64 *unsent) {
    EACH(k) if ((kind->sent[k] | kind->took[k]) & unsent[k]) return 0;
    return kind->lasts;
}

/* Whether a strongly connected component is fair. If only a part of it can be, add a task. */
static int is_fair(Task part, const u32 *order, const u32 *group, u64 row) {
    u64 always[EW], took[EW] = {0}, sent[EW] = {0}, lost = 0, reached = 1;
    EACH(k) always[k] = ~0ull;
    for (u32 i = part.from; i < part.to; i++) {
        reached &= HAS(MARK(order[i])->after, row);
        EACH(k) always[k] &= MARK(order[i])->can[k];
        EDGES(e, order[i])
            if (group[AT(targets, e)] == group[order[i]] && allowed(KIND(e), part.unsent))
                EACH(k) took[k] |= KIND(e)->took[k], sent[k] |= KIND(e)->sent[k];
    }
    if (reached) return 0;
    EACH(k) {
        u64 missed = always[k] & ~took[k] & (awaited[k] ^ sent[k]) | took[k] & ~sent[k] & finitely[k];
        if (missed & awaited[k]) return 0;
        lost |= missed, part.unsent[k] |= missed;
    }
    if (lost) append(&G.tasks, &part, sizeof part);
    return !lost;
}

/* Search the expanded states in which a row of the property is pending. Their events for which the
   instance lacks a value go to `missing`. */
int search(u64 row, u64 *missing) {
    if (setjmp(G.full)) return -1;
    u64 n = G.parents.count;
    u32 *group = zeroed(&G.scratch, 8 * n), *order = group + n, *roots = order + n, *index = roots + n,
        *low = index + n, *stack = low + n, *path = stack + n, *next = path + n;
    u32 count = 0, groups = 1, found = 0;
    for (u32 s = 0; s < G.ends.count; s++)
        if (HAS(MARK(s)->before, row)) {
            found |= DUE;
            if (HAS(MARK(s)->after, row)) found |= COMES;
            if (ALWAYS || !HAS(MARK(s)->after, row)) group[s] = 1, order[count++] = s;
        }
    for (u32 i = 0; i < count; i++)
        EDGES(e, order[i]) {
            u32 t = AT(targets, e);
            if (t >= G.ends.count || group[t]) continue;
            if (HAS(MARK(t)->after, row)) found |= COMES;
            if (ALWAYS || !HAS(MARK(t)->after, row)) group[t] = 1, order[count++] = t;
        }
    for (u32 i = 0; i < count; i++) EACH(k) missing[k] |= MARK(order[i])->can[k] & ~MARK(order[i])->here[k];
    if (count) append(&G.tasks, &(Task){0, count}, sizeof(Task));
    while (G.tasks.count) {  /* Tarjan's algorithm: each component gets a range of `order` and a group */
        Task task = ((Task *)G.tasks.data)[--G.tasks.count], part = task;
        u32 own = group[order[task.from]], numbered = 0, stacked = 0, depth = 0;
        part.to = part.from;
        for (u32 i = task.from; i < task.to; i++) index[roots[i] = order[i]] = 0;
        for (u32 i = task.from; i < task.to; i++) {
            if (!index[roots[i]]) path[depth++] = roots[i];
            while (depth) {
                u32 s = path[depth - 1];
                if (!index[s]) index[s] = low[s] = ++numbered, stack[stacked++] = s, next[s] = FIRST_EDGE(s);
                if (next[s] < AT(ends, s)) {
                    u32 e = next[s]++, t = AT(targets, e);
                    if (group[t] != own || !allowed(KIND(e), task.unsent)) continue;
                    if (!index[t]) path[depth++] = t;
                    else if (index[t] < low[s]) low[s] = index[t];
                    continue;
                }
                if (--depth && low[s] < low[path[depth - 1]]) low[path[depth - 1]] = low[s];
                if (low[s] != index[s]) continue;
                part.from = part.to, groups++;
                while (group[s] == own) group[order[part.to++] = stack[--stacked]] = groups;
                if (is_fair(part, order, group, row)) found |= FAIR;
            }
        }
    }
    return found;
}

/* --- reachability ----------------------------------------------------------------------------- */

static int helps(u32 e) {
    EACH(k) if (KIND(e)->took[k]) return 0;
    return KIND(e)->lasts;
}

/* Mark as `good` the `count` given states, and all that lead to one by lasting steps without an event. */
int spread(u8 *good, const u32 *given, u64 count) {
    if (setjmp(G.full)) return -1;
    u64 n = G.parents.count, length = 0;
    int stale = G.reverse.count != G.ends.count;
    u32 *first = stale ? zeroed(&G.reverse, 2 * n + 1 + G.by.count) : G.reverse.data;
    u32 *queue = first + n + 1, *sources = queue + n;
    if (stale) {
        for (u32 e = 0; e < G.by.count; e++) first[AT(targets, e)] += helps(e);
        for (u32 s = 0; s < n; s++) first[s + 1] += first[s];
        for (u32 s = 0; s < G.ends.count; s++)
            EDGES(e, s) if (helps(e)) sources[--first[AT(targets, e)]] = s;
        G.reverse.count = G.ends.count;
    }
    for (u64 i = 0; i < count; i++)
        if (!good[given[i]]) good[queue[length++] = given[i]] = 1;
    for (u64 i = 0; i < length; i++)
        for (u32 e = first[queue[i]]; e < first[queue[i] + 1]; e++)
            if (!good[sources[e]]) good[queue[length++] = sources[e]] = 1;
    return 0;
}
