// The operations of an anomaly, with the faults between them, and its cycle.
/* exported anomalyChart */
'use strict';

/** Operations take milliseconds, so those of an anomaly get an axis of their own, which shows only their order. @param {Anomaly} anomaly @param {Fault[]} faults */
function anomalyChart({ text, operations }, faults) {
  const first = Math.min(...operations.map(it => it.begin_us)), last = Math.max(...operations.map(it => it.end_us ?? it.begin_us));
  const between = faults.filter(it => it.begin_us <= last && first <= (it.end_us ?? Infinity)).slice(0, 8);
  const all = [
    ...operations.map((it, index) => ({ ...it, label: it.before_next && letter(index), colour: 'bad' })),
    ...between.map(it => ({ text: it.name, begin_us: it.begin_us, end_us: it.end_us ?? Infinity, label: '', colour: 'warn' })),
  ].sort((a, b) => a.begin_us - b.begin_us);
  const times = [...new Set(all.flatMap(it => [it.begin_us, it.end_us ?? Infinity]))].sort((a, b) => a - b);
  const percent = (/** @type {number} */ at) => times.indexOf(at) / Math.max(times.length - 1, 1) * 99;
  const seconds = (/** @type {number} */ at) => (at === Infinity ? 'the end' : `${(at / 1e6).toFixed(4)} s`);
  const isCycle = operations.some(it => it.before_next);
  const rows = all.map(({ text, begin_us, end_us = Infinity, label, colour }) => html('div', {},
    label && html('b', {}, `${label} `), text, html('span', { class: 'soft' }, ` · ${seconds(begin_us)} to ${seconds(end_us)}`),
    svg('svg', { height: 12 }, svg('rect', {
      x: `${percent(begin_us)}%`, width: `${Math.max(percent(end_us) - percent(begin_us), 1)}%`, height: 8, rx: 3, fill: `var(--${colour})`,
    }))));
  return html('section', { class: 'anomaly' },
    html('h2', {}, text), isCycle && cycleChart(operations), html('p', { class: 'soft' }, 'The bars show the order of the operations, and are not to scale.'), rows);
}

/** The name of a transaction in a cycle. @param {number} index */
const letter = index => (index < 26 ? String.fromCharCode(65 + index) : `${index + 1}`);

/** A ring of the transactions with an arrow from each to the next, and the reason of each arrow. @param {Anomaly['operations']} operations */
function cycleChart(operations) {
  const count = operations.length;
  const radius = Math.max(56, count * 9);
  const size = 2 * radius + 32;
  const point = (/** @type {number} */ angle) => [size / 2 + radius * Math.sin(angle), size / 2 - radius * Math.cos(angle)];
  const parts = operations.flatMap((_, index) => {
    const [angle, next] = [index, index + 1].map(it => (2 * Math.PI * it) / count);
    const gap = 20 / radius;
    const [x, y] = point(angle);
    const [from, to] = [point(angle + gap), point(next - gap)];
    const turn = `translate(${to}) rotate(${((next - gap) * 180) / Math.PI})`;
    return [
      svg('path', { d: `M${from} A${radius},${radius} 0 0 1 ${to}`, fill: 'none', stroke: 'var(--bad)', 'stroke-width': 2 }),
      svg('path', { d: 'M4,0 L-6,-5 L-6,5 Z', transform: turn, fill: 'var(--bad)' }),
      svg('circle', { cx: x, cy: y, r: 14, fill: 'none', stroke: 'var(--ink)' }),
      svg('text', { x, y: y + 4, 'text-anchor': 'middle', fill: 'var(--ink)' }, letter(index)),
    ];
  });
  const reasons = operations.map((it, index) => html('li', {}, `${letter(index)} is before ${letter((index + 1) % count)}: ${it.before_next}`));
  const ring = svg('svg', { viewBox: `0 0 ${size} ${size}`, role: 'img', 'aria-label': `A cycle of ${count} transactions` }, parts);
  return html('figure', { class: 'cycle' }, ring, html('ul', {}, reasons));
}
