// Sphinx's own weights, but a matching heading comes first, and pages for contributors come last.
var Scorer = {
  score: ([page, , anchor, , score]) => {
    const forContributors = /^repository\/(ARCHITECTURE|CONTRIBUTING)$/.test(page);
    return score + (anchor ? 10 : 0) - (forContributors ? 20 : 0);
  },
  objNameMatch: 11,
  objPartialMatch: 6,
  objPrio: { 0: 15, 1: 5, 2: -5 },
  objPrioDefault: 0,
  title: 15,
  partialTitle: 7,
  term: 5,
  partialTerm: 2,
};
