/* Novelty search for states that violate a claim. This text follows novelty.h. */

static u64 after_step(Walker *r) {
    judge(&r->worker, r->worker.s, 0, asked[r->worker.action]);
    return 0;
}

static void after_walk(Walker *r) {}
