/* States whose zone lies inside that of an earlier state with the same other words. Such a state has
   no execution that the earlier one lacks, nor a shorter one, so it is left out. The order in which
   states are found then decides their number, so a search with zones uses one core. */

#define BOUNDS (W - ZONE - 1)

/* A zone, as the bounds that it has: the word of each, and its value. */
typedef struct Cover { struct Cover *next; u64 key; u32 count; struct { u32 at; Int bound; } __attribute__((packed)) of[]; } Cover;

static struct { Cover **lists; u64 mask, count, bytes; } C;

static void forget_covers(void) {
    for (u64 i = 0; C.lists && i <= C.mask; i++)
        for (Cover *one = C.lists[i], *next; one; one = next) next = one->next, free(one);
    free(C.lists);
    memset(&C, 0, sizeof C);
}

static void more_lists(void) {
    u64 mask = C.mask ? 4 * C.mask + 3 : 4095;
    Cover **lists = calloc(mask + 1, sizeof *lists);
    if (!lists) abort();
    for (u64 i = 0; C.lists && i <= C.mask; i++)
        for (Cover *one = C.lists[i], *next; one; one = next)
            next = one->next, one->next = lists[one->key & mask], lists[one->key & mask] = one;
    free(C.lists);
    C.lists = lists, C.mask = mask;
}

/* Whether a successor is covered. If not, it covers later ones from now on, while there is memory. */
static int is_covered(Worker *w, const u64 *t) {
    const u64 *zone = t + ZONE + 1;
    u64 key = of_word(t[ZONE], ZONE);
    u32 count = 0;
    if (SMALL) for (u32 i = 0; i < ZONE; i++) key ^= of_word(t[i], i);
    if (!SMALL) EACH_WORD(i, &w->held) if (i < ZONE && t[i]) key ^= of_word(t[i], i);
    if (!SMALL) EACH_WORD(i, &w->dirty) if (i < ZONE && t[i] && !has_word(&w->held, i)) key ^= of_word(t[i], i);
    for (u32 i = 0; i < BOUNDS; i++) count += zone[i] != 0;
    if (C.count >= C.mask) more_lists();
    for (Cover **link = C.lists + (key & C.mask), *old; (old = *link);) {
        int inside = old->key == key, around = inside;
        u32 both = 0;
        w->effort += 8;
        for (u32 k = 0; k < old->count && (inside || around); k++) {
            Int bound = zone[old->of[k].at] ^ NO_BOUND;
            inside &= bound <= old->of[k].bound, around &= bound >= old->of[k].bound, both += bound != NO_BOUND;
        }
        if (inside) return 1;
        if (around && both == count) *link = old->next, C.bytes -= sizeof *old + old->count * sizeof *old->of, C.count--, free(old);
        else link = &old->next;
    }
    u64 size = sizeof(Cover) + count * sizeof *((Cover *)0)->of;
    Cover *new = C.bytes < E.frontier_memory ? malloc(size) : 0;
    if (!new) return 0;
    *new = (Cover){C.lists[key & C.mask], key, 0};
    for (u32 i = 0; i < BOUNDS; i++)
        if (zone[i]) new->of[new->count].at = i, new->of[new->count++].bound = zone[i] ^ NO_BOUND;
    C.lists[key & C.mask] = new, C.count++, C.bytes += size;
    return 0;
}
