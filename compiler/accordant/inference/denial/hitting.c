/* The cheapest set of true literals that no known row has all of: a hitting set.

   A row is a set of literals, as bits. A set of literals is refuted by each row that includes it. The
   search runs on the few rows that have refuted an earlier answer, and then looks for a further one.

   This file is compiled after table.c. */

enum { MASK = 32, KEPT = 512, CHOSEN = 12 }; /* words of a row; rows that have refuted; literals */

typedef struct {
    int words, count, best, size, found, chosen[CHOSEN], *out;
    const int *price, *weight;
    u64 lacking[KEPT][MASK];                 /* of each kept row, the true literals that it lacks */
} Hitting;

static void hit(Hitting *h, const short *open, int count, const u64 *allowed, int price, int weight) {
    if (!count) {
        h->best = price, h->found = h->size;
        memcpy(h->out, h->chosen, h->size * sizeof(int));
        return;
    }
    if (weight <= 0 || h->size == CHOSEN) return;
    int fewest = 1 << 30, row = 0;
    for (int i = 0; i < count && fewest > 1; i++) {
        int n = 0;
        for (int w = 0; w < h->words; w++) n += __builtin_popcountll(h->lacking[open[i]][w] & allowed[w]);
        if (n < fewest) fewest = n, row = open[i];
    }
    u64 left[MASK];
    short rest[KEPT];
    memcpy(left, allowed, h->words * 8);
    for (int w = 0; w < h->words; w++)
        for (u64 bits = h->lacking[row][w] & allowed[w]; bits; bits &= bits - 1) {
            u64 bit = bits & -bits;
            int literal = 64 * w + __builtin_ctzll(bits), n = 0;
            left[w] &= ~bit;
            if (price + h->price[literal] >= h->best || h->weight[literal] > weight) continue;
            int last = h->weight[literal] == weight;
            for (int i = 0; i < count && !(n && last); i++)
                if (!(h->lacking[open[i]][w] & bit)) rest[n++] = open[i];
            h->chosen[h->size++] = literal;
            hit(h, rest, n, left, price + h->price[literal], weight - h->weight[literal]);
            h->size--;
        }
}

/* Of the rows that have the `given` literal and the first `size` literals of `out`, return the one nearest to `truth`. */
static const u64 *refuting(const u64 *rows, long count, int words, const u64 *truth, int given, const int *out,
                           int size) {
    const u64 *found = 0;
    int fewest = 1 << 30;
    for (const u64 *row = rows; row < rows + count * words; row += words) {
        int k = 0, n = 0;
        if (given >= 0 && !(row[given / 64] >> given % 64 & 1)) continue;
        while (k < size && row[out[k] / 64] >> out[k] % 64 & 1) k++;
        if (k < size) continue;
        for (int w = 0; w < words; w++) n += __builtin_popcountll(truth[w] & ~row[w]);
        if (n < fewest) fewest = n, found = row;
    }
    return found;
}

/* Put into `out` the literals, which cost less than `below` and weigh `heaviest` at most.
   They come beside the `given` literal, unless that is -1. Return their number, or -1 if there are none. */
int cheapest(const u64 *rows, long count, int words, const u64 *truth, int given, const int *price,
             const int *weight, int below, int heaviest, int *out) {
    Hitting h;
    short open[KEPT];
    h.words = words, h.count = h.size = h.found = 0, h.out = out, h.price = price, h.weight = weight;
    for (const u64 *row; (row = refuting(rows, count, words, truth, given, out, h.found));) {
        if (h.count == KEPT) return -1;
        for (int w = 0; w < words; w++) h.lacking[h.count][w] = truth[w] & ~row[w];
        open[h.count] = h.count, h.count++;
        h.best = below, h.found = -1;
        hit(&h, open, h.count, truth, 0, heaviest);
        if (h.found < 0) return -1;
    }
    return h.found;
}
