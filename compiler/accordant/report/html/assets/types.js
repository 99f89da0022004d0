// The shapes of the data in the page, as document.py has them. For editors and `tsc`; not in the page.

/** @typedef {"good" | "bad" | "open" | "plain"} Tone */

/** @typedef {[first: number, last: number]} Lines */

/**
 * @typedef {object} Claim
 * @property {string} group
 * @property {string} name
 * @property {Tone} tone
 * @property {string} verdict
 * @property {string[]} remarks
 * @property {Lines | null} lines
 * @property {string[]} leans_on
 * @property {number | null} execution
 */

/**
 * @typedef {object} Region
 * @property {"claim" | "handler" | "declaration" | "assumption" | "unclaimed" | "accepted"} kind
 * @property {string} name
 * @property {Lines} lines
 * @property {string[]} leaning
 * @property {string[]} broken
 * @property {string[]} remarks
 */

/**
 * @typedef {object} Spec
 * @property {string} path
 * @property {string} text
 * @property {Region[]} regions
 */

/**
 * @typedef {object} Change
 * @property {string} place
 * @property {string} before
 * @property {string} after
 * @property {boolean} implied
 */

/**
 * @typedef {object} Send
 * @property {string} message
 * @property {string} receiver
 * @property {boolean} lost
 */

/**
 * @typedef {object} PageStep
 * @property {string} node
 * @property {"message" | "request" | "timeout" | "crash" | "forge" | "call" | "unanswered" | "late" | "other"} kind
 * @property {string} event
 * @property {string} name
 * @property {string | null} sender
 * @property {number | null} sent
 * @property {string[]} choices
 * @property {Change[]} changes
 * @property {string[]} records
 * @property {Lines | null} lines
 * @property {boolean | null} up
 * @property {boolean} duplicate
 * @property {[string, string] | null} arrow
 * @property {Send[]} sends
 */

/**
 * @typedef {object} Execution
 * @property {string} title
 * @property {Tone} tone
 * @property {Record<string, string[]>} nodes
 * @property {Record<string, string>} initial
 * @property {PageStep[]} steps
 * @property {string[]} remarks
 * @property {Record<string, string> | null} facts
 * @property {string} ending
 * @property {Lines | null} ending_lines
 * @property {string[]} past
 * @property {string[]} given
 * @property {Array<[number, string]>} marks
 * @property {number | null} loop
 * @property {string[]} because
 */

/**
 * @typedef {object} Picture
 * @property {string} title
 * @property {string} svg
 */

/**
 * @typedef {object} GraphNode
 * @property {string} name
 * @property {string} kind
 * @property {boolean} inferred
 * @property {string} status
 * @property {Tone} tone
 * @property {string} text
 * @property {string[]} needs
 * @property {string[]} open
 * @property {number | null} execution
 */

/**
 * @typedef {object} NextStep
 * @property {string} claim
 * @property {Record<string, string[]>} lines
 * @property {string} advice
 * @property {string} command
 */

/**
 * @typedef {object} Part
 * @property {string} title
 * @property {Tone} tone
 * @property {string} verdict
 * @property {string} summary
 * @property {Record<string, string> | null} figures
 * @property {string[]} remarks
 * @property {Claim[]} claims
 * @property {Execution[]} executions
 * @property {Picture[]} pictures
 * @property {Record<string, string> | null} logs
 * @property {Spec | null} spec
 * @property {string} text
 * @property {boolean} claims_first
 * @property {GraphNode[]} graph
 * @property {NextStep | null} next
 */

/**
 * @typedef {object} Position
 * @property {number} revision
 * @property {number} at
 * @property {Claim[]} claims
 * @property {string[]} offers
 * @property {number} changing
 * @property {Part} part
 * @property {Execution | null} execution
 * @property {string} message
 */

/**
 * @typedef {object} Document_
 * @property {string} command
 * @property {string} version
 * @property {Part[]} parts
 * @property {string} unfinished
 */
