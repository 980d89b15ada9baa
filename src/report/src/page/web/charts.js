// What the time axis of an attempt draws: its charts, the values of a failed wait, and its faults.
/* exported chartsOf, faultsOf, polledTexts */
'use strict';

/** @typedef {{title: string, lines: [string, Point[]][], format: (value: number) => string, isMinor?: boolean, isOfCluster?: boolean, isLogarithmic?: boolean, beginsAtLeast?: boolean, lost?: number[]}} Chart */

/** Systems often report a number as a string. @param {string | null} text */
function numberIn(text) {
  const digits = text?.replace(/^"(.*)"$/, '$1') ?? '';
  return /^-?\d/.test(digits) && Number.isFinite(+digits) ? +digits : null;
}

/** @param {Polled} polled */
const hasNumber = polled => polled.changes.some(([, text]) => numberIn(text) !== null);

/** The polled values that no chart shows, by their name. @param {Attempt} attempt */
function polledTexts({ polled }) {
  /** @type {Map<string, [string, Span[]][]>} */
  const rows = new Map();
  for (const { value, node, changes } of polled.filter(it => !hasNumber(it))) {
    const spans = changes.map(([from_us, text], index) => ({ from_us, to_us: changes[index + 1]?.[0] ?? null, value: text }));
    rows.set(value, [...rows.get(value) ?? [], [node, spans]]);
  }
  return rows;
}

/** The charts of an attempt, with that of a failed wait first. @param {Attempt} attempt @returns {Chart[]} */
function chartsOf(attempt) {
  const rest = new Map(Object.entries(attempt.charts));
  const take = (/** @type {string} */ key) => {
    const lines = Object.entries(rest.get(key) ?? {}).sort(([a], [b]) => byName(a, b));
    rest.delete(key);
    return lines;
  };
  /** @returns {[string, Point[]][]} */
  const requests = (/** @type {string[]} */ ...fields) => fields.flatMap(field => (
    take(`requests ${field}`).map(([, points]) => /** @type {[string, Point[]]} */ ([fields.length > 1 ? field.replace('_us', '') : '', points]))));
  const format = (/** @type {number} */ value) => `${Number.isInteger(value) ? value : +value.toPrecision(4)}`;
  const polled = [...new Set(attempt.polled.filter(hasNumber).map(it => it.value))].map(value => ({
    title: `Polled: ${value}`,
    lines: attempt.polled.filter(it => it.value === value).map(({ node, changes }) => (
      /** @type {[string, Point[]]} */ ([node, changes.map(([at, text]) => [at, numberIn(text)])]))),
    format,
    beginsAtLeast: true,
  }));
  const main = [
    { title: 'Height', lines: take('chain height'), format, beginsAtLeast: true },
    { title: 'Blocks behind the public chain', lines: take('sync lag'), format },
    { title: 'Latency', lines: requests('p50_us', 'p99_us'), format: duration, isOfCluster: true },
    { title: 'Slowest answer', lines: take('latency slowest_us'), format: duration },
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
  return [...polled, ...clientCharts(attempt), ...main, ...others].filter(chart => chart.lines.length);
}

/** The rate of all clients, and their latency on each node. @param {Attempt} attempt @returns {Chart[]} */
function clientCharts({ clients, origin_us, finding }) {
  const last = clients.at(-1);
  if (!last) return [];
  /** @param {string} name @param {(period: Attempt['clients'][number]) => number | null} value @returns {[string, Point[]]} */
  const line = (name, value) => [name, [...clients.map(it => /** @type {Point} */ ([origin_us + it.begin_us, value(it)])), [origin_us + last.end_us, null]]];
  const nodes = [...new Set(clients.flatMap(it => Object.keys(it.latencies)))].sort(byName);
  const latency = (/** @type {string} */ title, /** @type {number} */ index) => (
    { title, lines: nodes.map(node => line(node, it => it.latencies[node]?.[index] || null)), format: duration, isLogarithmic: true });
  // Lines at zero would hide each other.
  const rates = ['ok', 'failed', 'unknown'].map((name, index) => line(name, it => it.rates[index] || (index ? null : 0)));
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
