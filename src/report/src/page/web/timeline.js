// The time axis of an attempt: steps, leaders, faults, node states, heights, latency and other values.
/* exported Timeline, anomalyChart */

const ROW = 22, CHART = 64, CHARACTER = 7, MARGIN = 10;
/** The values of kind `requests` describe the second before their time. */
const REQUESTS_WINDOW_US = 1e6;
/** @type {Map<unknown, string>} */
const STATE_COLOURS = new Map([['running', 'good'], ['starting', 'warn'], ['paused', 'warn'], ['stopped', 'idle']]);

/** @typedef {{title: string, lines: [string, Point[]][], format: (value: number) => string, isMinor?: boolean, isOfCluster?: boolean}} Chart */

/** The charts of an attempt, heights and latency first. @param {Attempt} attempt @returns {Chart[]} */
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
    return /** @type {[string, Point[]]} */ ([field.replace('_us', ''), shifted]);
  }));
  const format = (/** @type {number} */ value) => `${Number.isInteger(value) ? value : +value.toPrecision(4)}`;
  /** @type {[string, Point[]][]} */
  const slowest = take('latency slowest_us').map(([node, points]) => [node, points.map(([at, value]) => [at - REQUESTS_WINDOW_US, value])]);
  const main = [
    { title: 'Height', lines: take('chain height'), format },
    { title: 'Latency', lines: requests('p50_us', 'p99_us'), format: duration, isOfCluster: true },
    { title: 'Slowest answer', lines: slowest, format: duration },
    { title: 'Requests a second', lines: requests('answered', 'failed'), format, isOfCluster: true },
  ];
  const others = [...rest.keys()].map(title => ({ title, lines: take(title), format, isMinor: /^(chain|packets|reorg) /.test(title) }));
  return [...main, ...others].filter(chart => chart.lines.length);
}

/** @param {Span[]} spans @param {number} at */
function valueAt(spans, at) {
  return spans.findLast(span => span.from_us <= at)?.value;
}

class Timeline {
  /** @param {Attempt} attempt @param {(name: string) => string} colour @param {(at: number) => void} select */
  constructor(attempt, colour, select) {
    this.attempt = attempt;
    this.colour = colour;
    this.charts = chartsOf(attempt);
    this.length = Math.max(attempt.until_us - attempt.from_us, 1);
    this.at = attempt.from_us;
    this.width = this.left = this.y = 0;
    this.showsMinor = false;
    this.cursor = svg('line', { class: 'cursor', y1: 16 });
    this.axis = svg('svg', {
      id: 'axis', tabindex: 0, role: 'slider', 'aria-label': 'Time in seconds', 'aria-valuemax': offset(attempt, attempt.until_us),
    });
    this.values = html('p', { id: 'values' });
    this.axis.onclick = event => {
      const x = event.clientX - this.axis.getBoundingClientRect().left;
      select(attempt.from_us + (x - this.left) / (this.width - this.left - MARGIN) * this.length);
    };
    this.axis.onkeydown = event => {
      const share = { ArrowLeft: -0.01, ArrowRight: 0.01, Home: -1, End: 1 }[event.key];
      if (!share || event.altKey) return;
      event.preventDefault();
      select(this.at + share * this.length);
    };
    const minor = this.charts.filter(chart => chart.isMinor).map(chart => chart.title);
    const more = html('button', { class: 'link', id: 'minor' }, `More charts: ${minor.join(', ')}`);
    more.onclick = () => {
      this.showsMinor = more.hidden = true;
      this.draw();
    };
    const hint = html('span', { class: 'hint' }, 'Click to select a time');
    this.element = html('section', {}, html('h2', {}, 'Time axis', hint), this.axis, minor.length > 0 && more, this.values);
  }

  /** Draws all rows at the current width. */
  draw() {
    const { attempt } = this, { Leader = {}, Network = {}, Nodes = {} } = attempt.states;
    this.width = this.element.clientWidth;
    this.left = this.width < 500 ? 72 : 100;
    this.y = 22;
    fill(this.axis);
    if (attempt.steps.length) this.drawSteps();
    for (const [name, spans] of Object.entries(Leader)) this.drawSpans('Leader', name || 'Leader', spans, this.colour, () => true);
    for (const spans of Object.values(Network)) this.drawSpans('Faults', 'Faults', spans, () => 'var(--warn)', () => true);
    const nodes = new Map(Object.entries(Nodes));
    for (const name of [...new Set([...nodes.keys(), ...attempt.events.flatMap(it => it.node ?? [])])].sort(byName)) {
      const colour = (/** @type {string} */ state) => `color-mix(in srgb, var(--${STATE_COLOURS.get(state) ?? 'bad'}) ${state === 'running' ? 35 : 100}%, var(--paper))`;
      this.drawSpans('Node', name, nodes.get(name) ?? [], colour, state => state !== 'running');
      this.drawMarks(attempt.events.filter(it => it.node === name), this.y - ROW);
    }
    const general = attempt.events.filter(it => it.node === null);
    if (general.length) {
      this.drawMarks(general, this.y);
      this.endRow('Events');
    }
    for (const { origin_us, operations } of attempt.anomalies) {
      for (const it of operations) this.bar(origin_us + it.begin_us, origin_us + (it.end_us ?? Infinity), 'var(--bad)', it.text, '');
      this.endRow('Anomaly');
    }
    for (const chart of this.charts) if (this.showsMinor || !chart.isMinor) this.drawChart(chart);
    this.drawBackground(Object.values(Network).flat());
    this.axis.setAttribute('height', `${this.y + 4}`);
    this.cursor.setAttribute('y2', `${this.y}`);
    this.axis.append(this.cursor);
    this.show(this.at);
  }

  /** Moves the cursor, and lists the values at its time. @param {number} at */
  show(at) {
    this.at = at;
    for (const end of ['x1', 'x2']) this.cursor.setAttribute(end, `${this.x(at)}`);
    this.axis.setAttribute('aria-valuenow', offset(this.attempt, at));
    const { Leader = {}, Network = {}, Nodes = {} } = this.attempt.states;
    const step = this.attempt.steps.findLastIndex(it => it.status !== 'skipped' && it.from_us <= at && at <= it.to_us);
    const values = [
      step >= 0 && `step ${step + 1}`,
      ...Object.values(Leader).map(spans => `leader: ${valueAt(spans, at) ?? 'none'}`),
      ...Object.values(Network).map(spans => `faults: ${valueAt(spans, at) ?? 'none'}`),
      ...Object.entries(Nodes).map(([name, spans]) => (valueAt(spans, at) ?? 'running') !== 'running' && `${name}: ${valueAt(spans, at)}`),
      ...this.charts.filter(chart => !chart.isMinor).map(({ title, lines, format }) => {
        const known = lines.flatMap(([name, points]) => {
          const value = points.findLast(([from]) => from <= at)?.[1] ?? NaN;
          return Number.isNaN(value) ? [] : `${name} ${format(value)}`;
        });
        return known.length > 0 && `${title.toLowerCase()}: ${known.join(', ')}`;
      }),
    ];
    fill(this.values, html('span', {}, html('b', {}, `At ${offset(this.attempt, at)} s`)), values.map(text => text && html('span', {}, text)));
  }

  /** @param {number} at */
  x(at) {
    const share = Math.min(Math.max((at - this.attempt.from_us) / this.length, 0), 1);
    return this.left + share * (this.width - this.left - MARGIN);
  }

  /** @param {string} label */
  endRow(label) {
    this.axis.append(svg('text', { y: this.y + 15 }, shortened(label, Math.floor(this.left / 8)), svg('title', {}, label)));
    this.y += ROW;
  }

  /** @param {number} from @param {number} to @param {string} colour @param {string} title @param {string} text */
  bar(from, to, colour, title, text, row = '') {
    const x = this.x(from), width = Math.max(this.x(to) - x - 1, 1.5), room = Math.floor((width - 6) / CHARACTER);
    this.axis.append(svg('rect', { x, y: this.y + 3, width, height: ROW - 6, rx: 3, fill: colour, 'data-row': row }, svg('title', {}, title)));
    if (text && room >= Math.min(text.length, 4)) {
      this.axis.append(svg('text', { x: x + (row === 'Node' ? 8 : 4), y: this.y + 15, class: 'inside' }, shortened(visible(text), room)));
    }
  }

  drawSteps() {
    this.attempt.steps.forEach(({ keyword, text, status, from_us, to_us }, index) => {
      if (status === 'skipped') return;
      const colour = { passed: 'good', failed: 'bad', interrupted: 'warn' }[status];
      const label = this.x(to_us) - this.x(from_us) > 70 ? `${index + 1} ${text}` : `${index + 1}`;
      this.bar(from_us, to_us, `var(--${colour})`, `${index + 1} ${keyword} ${text}`, label, 'Steps');
    });
    this.endRow('Steps');
  }

  /** @param {string} row @param {string} label @param {Span[]} spans @param {(value: string) => string} colour @param {(value: string) => boolean} isLabelled */
  drawSpans(row, label, spans, colour, isLabelled) {
    for (const { from_us, to_us, value } of spans) {
      if (value === null) continue;
      const text = `${value}`, to = to_us ?? this.attempt.until_us;
      this.bar(from_us, to, colour(text), `${text}\n${duration(to - from_us)}`, isLabelled(text) ? text : '', row);
    }
    this.endRow(label);
  }

  /** Failures come last, so that no other mark hides them. @param {Mark[]} marks @param {number} y */
  drawMarks(marks, y) {
    for (const { at_us, kind, text } of marks.toSorted((a, b) => +(a.kind === 'failure') - +(b.kind === 'failure'))) {
      const shape = { d: `M${this.x(at_us)} ${y + 5}l5 6l-5 6l-5 -6z`, class: kind, fill: 'var(--tone)', stroke: 'var(--paper)' };
      this.axis.append(svg('path', shape, svg('title', {}, `${offset(this.attempt, at_us)} s: ${text}`)));
    }
  }

  /** @param {Chart} chart */
  drawChart({ title, lines, format, isOfCluster }) {
    const colour = (/** @type {string} */ name) => (
      isOfCluster ? `var(--${{ failed: 'bad', answered: 'good', p99: 'ink' }[name] ?? 'idle'})` : this.colour(name));
    const legend = lines.slice(0, 8).map(([name]) => svg('tspan', { dx: 12, fill: colour(name), 'font-weight': 400 }, name));
    this.axis.append(svg('text', { y: this.y + 20, class: 'title' }, title, legend));
    const top = this.y + 34;
    const values = lines.flatMap(([, points]) => points.map(([, value]) => value)).filter(Number.isFinite);
    const least = values.reduce((a, b) => Math.min(a, b), values[0] ?? 0);
    // A chain may begin at any height.
    const low = title === 'Height' ? least : Math.min(least, 0), high = values.reduce((a, b) => Math.max(a, b), low + 1);
    const place = (/** @type {number} */ value) => top + CHART - (value - low) / (high - low) * CHART;
    for (const value of [low, high]) {
      this.axis.append(
        svg('line', { x1: this.left, x2: this.width - MARGIN, y1: place(value), y2: place(value), class: 'grid' }),
        svg('text', { x: this.left - 6, y: place(value) + 4, 'text-anchor': 'end', class: 'soft' }, format(value)));
    }
    for (const [name, points] of lines) {
      // A value is true until the next one, so lines have steps.
      const d = points.map(([at, value], index) => {
        if (Number.isNaN(value)) return '';
        const start = Number.isFinite(points[index - 1]?.[1]) ? 'V' : `M${this.x(at).toFixed(1)} `;
        return `${start}${place(value).toFixed(1)}H${this.x(points[index + 1]?.[0] ?? this.attempt.until_us).toFixed(1)}`;
      });
      this.axis.append(svg('path', { d: d.join(''), class: 'curve', stroke: colour(name), 'data-row': title }, svg('title', {}, name || title)));
    }
    this.y = top + CHART + 4;
  }

  /** The ticks, and a band behind all rows for each fault. @param {Span[]} faults */
  drawBackground(faults) {
    const { from_us, until_us } = this.attempt;
    const least = this.length / Math.max((this.width - this.left) / 70, 1), power = 10 ** Math.floor(Math.log10(least));
    const tick = power * ([1, 2, 5].find(factor => factor * power >= least) ?? 10);
    for (let count = 0; count * tick <= this.length; count++) {
      const x = this.x(from_us + count * tick), anchor = x > this.width - 24 ? 'end' : 'middle';
      this.axis.prepend(
        svg('line', { x1: x, x2: x, y1: 18, y2: this.y, class: 'grid', opacity: 0.6 }),
        svg('text', { x, y: 12, 'text-anchor': anchor, class: 'soft' }, `${+(count * tick / 1e6).toPrecision(6)} s`));
    }
    for (const span of faults.filter(it => it.value !== null)) {
      const x = this.x(span.from_us);
      this.axis.prepend(svg('rect', { x, y: 18, width: this.x(span.to_us ?? until_us) - x, height: this.y - 18, class: 'band' }));
    }
  }
}

/** Operations take milliseconds, so those of an anomaly get an axis of their own, which shows only their order. @param {Anomaly} anomaly */
function anomalyChart({ text, operations }) {
  const times = [...new Set(operations.flatMap(it => [it.begin_us, it.end_us ?? Infinity]))].sort((a, b) => a - b);
  const percent = (/** @type {number} */ at) => times.indexOf(at) / Math.max(times.length - 1, 1) * 99;
  const seconds = (/** @type {number} */ at) => (at === Infinity ? 'no result' : `${(at / 1e6).toFixed(4)} s`);
  const isCycle = operations.some(it => it.before_next);
  const rows = operations.map(({ text, begin_us, end_us = Infinity }, index) => html('div', {},
    isCycle && html('b', {}, `${letter(index)} `), text, html('span', { class: 'soft' }, ` · ${seconds(begin_us)} to ${seconds(end_us)}`),
    svg('svg', { height: 12 }, svg('rect', {
      x: `${percent(begin_us)}%`, width: `${Math.max(percent(end_us) - percent(begin_us), 1)}%`, height: 8, rx: 3, fill: 'var(--bad)',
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
