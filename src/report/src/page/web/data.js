// The data that page.rs writes into the page. Times are in microseconds since the run began.
/* exported run */
'use strict';

/** @typedef {'passed' | 'failed' | 'skipped' | 'interrupted'} Status */
/** @typedef {Status | 'flaky' | 'known' | 'not_run'} Verdict */

/**
 * @typedef {object} Run
 * @property {string} run
 * @property {string} started_at
 * @property {string} backend
 * @property {number} duration_us
 * @property {boolean | null} interrupted Null if the run has not ended.
 * @property {number | null} repetitions
 * @property {Scenario[]} scenarios The worst first.
 */

/**
 * @typedef {object} Scenario
 * @property {string} id
 * @property {string} feature
 * @property {string} name
 * @property {string[]} tags
 * @property {Verdict} status
 * @property {number} duration_us
 * @property {string} reason
 * @property {number | null} deciding The number of the attempt that decides its status.
 * @property {number | null} explaining The number of the attempt that has the reason.
 * @property {Attempt[]} attempts
 */

/**
 * @typedef {object} Attempt
 * @property {number} number
 * @property {Status | null} status
 * @property {number} from_us
 * @property {number} until_us
 * @property {{message: string, details?: string} | null} reason
 * @property {string | null} kind The kind of its failure. With the status `skipped`, that is a known failure.
 * @property {{at_us: number, step: number} | null} failure With the index of the step.
 * @property {Step[]} steps
 * @property {Mark[]} events
 * @property {number} events_left_out
 * @property {Exchange[]} exchanges
 * @property {number} exchanges_left_out
 * @property {{name: string, left_out: number, messages: [number, string][]}[]} streams
 * @property {Polled[]} polled
 * @property {Anomaly[]} anomalies
 * @property {Log[]} logs
 * @property {Record<string, Record<string, Span[]> | undefined>} states By title and node.
 * @property {Record<string, string[]>} kinds By node; several after an upgrade.
 * @property {Record<string, Record<string, Point[]>>} charts By kind and field, and node.
 * @property {number} origin_us The time from which those of the next three count.
 * @property {Fault[]} faults
 * @property {{begin_us: number, end_us: number, rates: number[], latencies: Record<string, number[]>}[]} clients
 * @property {{begin_us: number, lost: number, lost_us: number[], operations: unknown[]} | null} finding
 * @property {string[]} versions
 */

/**
 * @typedef {object} Step
 * @property {string} keyword
 * @property {string} text
 * @property {number} line
 * @property {boolean} [background]
 * @property {string} [doc_string]
 * @property {string[][]} [table]
 * @property {Status} status
 * @property {string} [error]
 * @property {number} from_us
 * @property {number} to_us
 */

/**
 * @typedef {object} Mark
 * @property {number} at_us
 * @property {number} step The index of its step.
 * @property {string | null} node
 * @property {'note' | 'operation' | 'fault' | 'evidence' | 'failure'} kind
 * @property {string} text
 */

/**
 * @typedef {object} Exchange
 * @property {number} step The number of its step, from 1.
 * @property {string} node
 * @property {string} request
 * @property {string[]} [request_headers]
 * @property {string[]} [headers]
 * @property {string} [body]
 * @property {number} duration_us
 * @property {number} [status]
 * @property {string} [answer]
 * @property {boolean} [is_body_cut]
 * @property {boolean} [is_answer_cut]
 * @property {boolean} [is_received] Whether the answer is a request that a stub has received.
 * @property {number} [messages] The number of messages of a stream.
 * @property {number} [read_in] The number of the last step that has read the answer.
 */

/**
 * @typedef {object} Log
 * @property {string} node
 * @property {string} file
 * @property {'embedded' | 'removed' | 'over_limit' | 'unreadable'} state
 * @property {{at_us: number, text?: string, left_out_bytes?: number}[]} [parts]
 * @property {string} [error]
 */

/** @typedef {{text: string, origin_us: number, operations: {text: string, begin_us: number, end_us?: number, before_next?: string}[]}} Anomaly */
/** @typedef {{name: string, begin_us: number, end_us: number | null}} Fault */
/** @typedef {{from_us: number, to_us: number | null, value: unknown}} Span */
/** @typedef {{value: string, node: string, changes: [number, string | null][]}} Polled */
/** @typedef {[number, number | null]} Point A time, and the value from then on; null begins a gap. */

/** @type {Run} */
const run = JSON.parse(document.getElementById('run')?.textContent ?? '');
