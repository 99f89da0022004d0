/* The support code of generated actions: access to the bits of a state, and a worker thread's data.
   In each compiled file, the instance's sizes precede this text and its actions (see actions.py)
   follow it. W is the number of words in a state. */
#define _GNU_SOURCE
#include <pthread.h>
#include <setjmp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

typedef uint8_t u8;
typedef uint32_t u32;
typedef uint64_t u64;
typedef int64_t Int;

#ifndef INLINE
#define INLINE static inline __attribute__((always_inline))
#endif
#define SHARED __attribute__((visibility("hidden")))
#ifndef FEW
#define FEW 8                                   /* words of a state that a step just copies */
#endif
#ifndef SPARSE
#define SPARSE 0                                /* whether nearly all words of a state are zero */
#endif
#ifndef LISTED
#define LISTED SPARSE                           /* whether a set of words lists its members */
#endif
#define SMALL (W <= FEW)
#define QUEUED (SMALL || (W <= 64 && !SPARSE))  /* whether successors are copied, to wait for memory */
#define D ((W + 63) / 64)                       /* words with a bit for each word of a state */
#define CW ((CLAIMS + 63) / 64 + 1)             /* words with a bit for each claim */
#define WAITING 16                              /* successors that wait for memory */
#define ROUNDS_PER_TICK 64                      /* rounds of inner loops that count as a step */
#define RECENT (1 << 14)                        /* states that a worker remembers to have seen */

typedef struct { u64 print, from, names, words; u32 action; u64 state[QUEUED ? W : 1]; } Waiting;
typedef struct Block Block;

/* A sparse state is stored as its words that are not zero, with their numbers. Only a worker has it
   in full, to read it as any other. There it is followed by a bit for each word that is not zero. */
#define FULL (W + SPARSE * D)

/* A set of words of a state, by their numbers. */
typedef struct { u64 bits[D]; u32 count, at[LISTED ? W : 1]; } Words;

#if LISTED
#define EACH_WORD(i, words) for (u32 k_ = 0, i; k_ < (words)->count && (i = (words)->at[k_], 1); k_++)
#else
#define EACH_WORD(i, words)                                                                        \
    for (u32 d_ = 0, i; d_ < D; d_++)                                                              \
        for (u64 some_ = (words)->bits[d_]; some_ && (i = d_ * 64 + FIRST(some_), 1); some_ &= some_ - 1)
#endif
#define FIRST(m) __builtin_ctzll(m)

INLINE int has_word(const Words *words, u32 i) { return words->bits[i >> 6] >> (i & 63) & 1; }

INLINE void add_word(Words *words, u32 i) {
    if (LISTED && !has_word(words, i)) words->at[words->count++] = i;
    words->bits[i >> 6] |= 1ull << (i & 63);
}

INLINE void no_words(Words *words) {
    if (!LISTED) memset(words->bits, 0, sizeof words->bits);
    while (LISTED && words->count) words->bits[words->at[--words->count] >> 6] = 0;
}

INLINE void set_word(u64 *s, u32 i, u64 x) {
    s[i] = x;
    if (SPARSE) s[W + (i >> 6)] = (s[W + (i >> 6)] & ~(1ull << (i & 63))) | (u64)(x != 0) << (i & 63);
}

/* Sequences of numbers, each `kept` once after its length; see values.h. */
typedef struct { Int *at; u32 count, capacity; } Stack;
typedef struct { Stack kept, work; u32 *slots, mask; } Pool;

INLINE void free_pool(Pool *pool) {
    free(pool->kept.at), free(pool->work.at), free(pool->slots);
    memset(pool, 0, sizeof *pool);
}

typedef struct Worker {
    u64 s[FULL], print, raw;                    /* the state whose steps are taken */
    u64 t[SMALL ? 1 : FULL];                    /* large states: the next one, made in place */
    Words dirty, held;                          /* written in `t`; not zero in `s` */
    u64 facts[ELEMENTS + 1];                    /* see symmetry.h */
    int mode, lost;                             /* lost: the step has a reading that has no place */
    int sampling;                               /* see sampling.h */
    struct Case *cases;                         /* see zones.h */
    u32 action, head, tail;
    u64 generated, found, all;                  /* all: with those that differ in names alone */
    u64 ticks, quota, begun, least, again;      /* see `look_at_clock` */
    u64 look;                                   /* the ticks at which that is next called */
    u64 cases_tried;                            /* see `next_case` */
    u64 effort;                                 /* in sixteenths of a tick; not yet in `ticks` */
    u64 rounds;                                 /* of inner loops; not yet in `ticks` either */
    Pool pool;
    jmp_buf late;
    Waiting waiting[WAITING];
    Block *in, *out;
    u64 random, seen;                           /* see walk.h */
    void (*successor)(struct Worker *, u64 *, u32);
    u64 *list; u32 *list_actions; u64 capacity, wanted; /* lists */
    u64 recent[SYMMETRIC ? RECENT : 1];
} Worker;

typedef void (*Action)(Worker *);
typedef struct { Action take; u32 number; } Numbered;

extern SHARED u64 asked[ACTIONS + 1][CW];       /* the claims to look at after each action */
SHARED void successor(Worker *w, u64 *t, u32 action);
SHARED void left_range(Worker *w, u64 *t);      /* in its place, if the step has no next state */
SHARED void sampled_step(Worker *w, u64 *t, u32 action);
SHARED void note_limit(u64 why);                /* some steps are left out */
enum { BY_RANGE = 1, BY_OFFSETS = 2, BY_INSTANTS = 4 };
SHARED void look_at_clock(Worker *w);           /* may leave the present state by `late` */
SHARED void broken(Worker *w, u64 print, u32 claim);
SHARED void judge(Worker *w, const u64 *s, u64 print, const u64 *ask);

static inline double seconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec + now.tv_nsec * 1e-9;
}

INLINE void may_stop(Worker *w) {
    if (w->sampling) longjmp(w->late, 1);
    look_at_clock(w);
}

/* Count a step, or a round of a long loop in a guard. */
INLINE void tick(Worker *w) {
    w->ticks += 1 + w->rounds / ROUNDS_PER_TICK, w->rounds %= ROUNDS_PER_TICK;
    if (w->ticks < w->look) return;
    w->look = w->ticks + 1024;
    may_stop(w);
}

/* Count the rounds of a loop that cannot be left, as in an update or a claim. */
#define ROUNDS(n) (w->rounds += (n))

INLINE u32 word(u32 i) { return W == 1 ? 0 : i >> 6; }
INLINE int bit(const u64 *s, u32 i) { return s[word(i)] >> (i & 63) & 1; }
INLINE int field(const u64 *s, u32 i, int n) { return s[word(i)] >> (i & 63) & ((1ull << n) - 1); }
INLINE u64 bits(const u64 *s, u32 i, int n) {
    u64 x = s[word(i)] >> (i & 63);
    if (W > 1 && (i & 63) + n > 64) x |= s[word(i) + 1] << (64 - (i & 63));
    return n == 64 ? x : x & ((1ull << n) - 1);
}

/* Integers, see integers.py. Division rounds down, and a divisor below 1 counts as 1. */
#define OTHER (1ll << 62)
INLINE Int quotient(Int a, Int b) { return b < 1 ? a : a / b - (a % b < 0); }
INLINE Int modulo(Int a, Int b) { return b < 1 ? 0 : a % b + (a % b < 0 ? b : 0); }

INLINE u64 scrambled(u64 x) {
    x = (x ^ x >> 32) * 0xD6E8FEB86659FD93ull;
    x = (x ^ x >> 32) * 0xD6E8FEB86659FD93ull;
    return x ^ x >> 32;
}

/* The first word from j on that may not be zero, or one that is not before `end`. */
INLINE u32 next_word(const u64 *s, u32 j, u32 end) {
    for (; SPARSE && j < end; j = (j | 63) + 1) {
        u64 some = s[W + (j >> 6)] >> (j & 63);
        if (some) return j + FIRST(some);
    }
    return j;
}

/* The first bit that is set, from i on; `end` if there is none before it. */
static inline u32 next_bit(const u64 *s, u32 i, u32 end) {
    if (i >= end) return end;
    u32 j = word(i);
    u64 x = s[j] >> (i & 63) << (i & 63);
    while (!x) {
        j = next_word(s, j + 1, (end + 63) / 64);
        if (j * 64 >= end) return end;
        x = s[j];
    }
    return j * 64 + __builtin_ctzll(x);
}

/* The place of the one bit that is set among n. */
INLINE int one_of(const u64 *s, u32 i, u32 n) { return next_bit(s, i, i + n) - i; }

INLINE void write_bits(Worker *w, u64 *t, u32 i, u64 mask, u64 value) {
    set_word(t, word(i), (t[word(i)] & ~(mask << (i & 63))) | value << (i & 63));
    if (!SMALL) add_word(&w->dirty, word(i));
}

/* Make `t` the present state again after a step. */
INLINE void undo(Worker *w, u64 *t) {
    if (SMALL) return;
    EACH_WORD(i, &w->dirty) set_word(t, i, w->s[i]);
    no_words(&w->dirty);
}

#define BIT(i) bit(s, i)
#define FIELD(i, n) field(s, i, n)
#define BITS(i, n) bits(s, i, n)
#define ASKED(claim) (asked[ACTIONS][(claim) >> 6] >> ((claim) & 63) & 1)
#define SET(i) write_bits(w, t, i, 1, 1)
#define CLEAR(i) write_bits(w, t, i, 1, 0)
#define PUT(i, n, value) write_bits(w, t, i, (1ull << (n)) - 1, value)
#if W <= FEW
#define BEGIN u64 t[W]; memcpy(t, s, sizeof t)
#else
#define BEGIN u64 *const t = w->t
#endif
#ifdef TEMPLATES                                /* actions are compiled apart; see templates.py */
#define END(number) w->successor(w, t, number)
#define OUTSIDE undo(w, t)
#define tick(w) ((void)0)
#else
#define END(number) (w->sampling ? sampled_step(w, t, number) : successor(w, t, number))
#define OUTSIDE (w->sampling ? undo(w, t) : left_range(w, t))
#endif
