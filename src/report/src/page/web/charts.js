// What the time axis of an attempt draws: its charts and its faults.
/* exported chartsOf, faultsOf */
'use strict';

/** The values of kind `requests` describe the second before their time. */
const REQUESTS_WINDOW_US = 1e6;

/** @typedef {{title: string, lines: [string, Point[]][], format: (value: number) => string, isMinor?: boolean, isOfCluster?: boolean, isLogarithmic?: boolean, lost?: number[]}} Chart */

/** The charts of an attempt, clients and heights first. @param {Attempt} attempt @returns {Chart[]} */
function chartsOf(attempt) {
  const rest = new Map(Object.entries(attempt.charts));
  const take = (/** @type {string} */ key) => {
    const lines = Object.entries(rest.get(key) ?? {}).sort(([a], [b]) => byName(a, b));
    rest.delete(key);
    return lines;
  };
  /** @returns {[string, Point[]][]} */
  const requests = (/** @type {string[]} */ ...fields) => fields.flatMap(field => take(`requests ${field}`).map(([, points]) => {
    const isLatency = field.endsWith('_us');
    // A second without answers has no latency.
    const shifted = points.map(([at, value]) => /** @type {Point} */ ([at - REQUESTS_WINDOW_US, isLatency && !value ? NaN : value]));
    return /** @type {[string, Point[]]} */ ([fields.length > 1 ? field.replace('_us', '') : '', shifted]);
  }));
  const format = (/** @type {number} */ value) => `${Number.isInteger(value) ? value : +value.toPrecision(4)}`;
  /** @type {[string, Point[]][]} */
  const slowest = take('latency slowest_us').map(([node, points]) => [node, points.map(([at, value]) => [at - REQUESTS_WINDOW_US, value])]);
  const main = [
    { title: 'Height', lines: take('chain height'), format },
    { title: 'Blocks behind the public chain', lines: take('sync lag'), format },
    { title: 'Latency', lines: requests('p50_us', 'p99_us'), format: duration, isOfCluster: true },
    { title: 'Slowest answer', lines: slowest, format: duration },
    { title: 'Requests a second', lines: requests('answered', 'failed'), format, isOfCluster: true },
    { title: 'Requests that Trellis could not send', lines: requests('skipped'), format, isOfCluster: true, isMinor: true },
    { title: 'Delay before Trellis sent a request', lines: requests('left_late_us'), format: duration, isOfCluster: true, isMinor: true },
  ];
  const others = [...rest.keys()].map(key => {
    // The other charts have the names that the application file gives to its values.
    const isMinor = /^(chain|packets|reorg) /.test(key);
    const title = isMinor ? key.replaceAll('_', ' ').replace(/^./, first => first.toUpperCase()) : key;
    return { title, lines: take(key), format, isMinor };
  });
  return [...clientCharts(attempt), ...main, ...others].filter(chart => chart.lines.length);
}

/** The rate of all clients, and their latency on each node. @param {Attempt} attempt @returns {Chart[]} */
function clientCharts({ clients, origin_us, finding }) {
  const last = clients.at(-1);
  if (!last) return [];
  /** @param {string} name @param {(period: Attempt['clients'][number]) => number} value @returns {[string, Point[]]} */
  const line = (name, value) => [name, [...clients.map(it => /** @type {Point} */ ([origin_us + it.begin_us, value(it)])), [origin_us + last.end_us, NaN]]];
  const nodes = [...new Set(clients.flatMap(it => Object.keys(it.latencies)))].sort(byName);
  const latency = (/** @type {string} */ title, /** @type {number} */ index) => (
    { title, lines: nodes.map(node => line(node, it => it.latencies[node]?.[index] || NaN)), format: duration, isLogarithmic: true });
  // Lines at zero would hide each other.
  const rates = ['ok', 'failed', 'unknown'].map((name, index) => line(name, it => it.rates[index] || (index ? NaN : 0)));
  const lost = finding?.lost_us.map(at => origin_us + at) ?? [];
  return [
    { title: 'Operations a second', lines: rates, format: value => `${Math.round(value)}`, isOfCluster: true, lost },
    latency('Median latency', 0),
    latency('99th percentile', 1),
  ];
}

/** The faults, with times of the run. Earlier releases recorded only some, as states. @param {Attempt} attempt @returns {Span[]} */
function faultsOf({ faults, origin_us, states }) {
  if (!faults.length) return [states.Network, states.Faults].flatMap(it => Object.values(it ?? {}).flat()).filter(it => it.value !== null);
  return faults.map(it => ({ value: it.name, from_us: origin_us + it.begin_us, to_us: it.end_us && origin_us + it.end_us }));
}
