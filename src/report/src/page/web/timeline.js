// The time axis of an attempt: steps, leaders, faults, node states, heights, latency and other values.
/* exported Timeline */

const ROW = 22, CHART = 64, CHARACTER = 7, LABEL_CHARACTER = 8, MARGIN = 10;
/** With more rows of faults than these, a name that does not fit shows only under the pointer. */
const FAULT_ROWS = 6;
/** A shorter drag, in pixels, is a click. */
const DRAG_MIN = 6;
const ZOOMED_MIN_US = 1000;
/** @type {Map<unknown, string>} */
const STATE_COLOURS = new Map([['running', 'good'], ['starting', 'warn'], ['paused', 'warn'], ['stopped', 'idle']]);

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
    this.faults = faultsOf(attempt);
    this.polled = polledTexts(attempt);
    this.whole = Math.max(attempt.until_us - attempt.from_us, 1);
    // The part of the attempt that is shown.
    this.from = attempt.from_us;
    this.length = this.whole;
    this.at = attempt.from_us;
    this.width = this.left = this.y = 0;
    this.showsMinor = false;
    this.cursor = svg('line', { class: 'cursor', y1: 16 });
    this.axis = svg('svg', {
      id: 'axis', tabindex: 0, role: 'slider', 'aria-label': 'Time in seconds', 'aria-valuemax': offset(attempt, attempt.until_us),
    });
    this.values = html('p', { id: 'values' });
    this.followPointer(select);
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
    const hint = html('span', { class: 'hint' }, 'Click to select a time, drag to zoom');
    const heading = html('h2', {}, 'Time axis', hint,
      this.zoomButton('zoom-in', 'Zoom in', 0.5), this.zoomButton('zoom-out', 'Zoom out', 2), this.zoomButton('zoom-all', 'Show all', Infinity));
    this.element = html('section', {}, heading, this.axis, minor.length > 0 && more, this.values);
  }

  /** A click selects a time, and a drag zooms into its range. @param {(at: number) => void} select */
  followPointer(select) {
    const { axis } = this;
    const range = svg('rect', { class: 'range', y: 18, height: '100%' });
    const position = (/** @type {MouseEvent} */ event) => event.clientX - axis.getBoundingClientRect().left;
    const time = (/** @type {number} */ x) => this.from + Math.max(x - this.left, 0) / (this.width - this.left - MARGIN) * this.length;
    let start = 0;
    axis.onpointerdown = event => {
      start = position(event);
      if (event.button === 0) axis.setPointerCapture(event.pointerId);
    };
    axis.onpointermove = event => {
      if (!axis.hasPointerCapture(event.pointerId)) return;
      range.setAttribute('x', `${Math.min(start, position(event))}`);
      range.setAttribute('width', `${Math.abs(position(event) - start)}`);
      axis.append(range);
    };
    axis.onlostpointercapture = () => range.remove();
    axis.onpointerup = event => {
      if (!axis.hasPointerCapture(event.pointerId)) return;
      const end = position(event);
      if (Math.abs(end - start) < DRAG_MIN) select(time(end));
      else this.zoom((time(start) + time(end)) / 2, Math.abs(time(end) - time(start)));
    };
  }

  /** @param {string} id @param {string} label @param {number} factor */
  zoomButton(id, label, factor) {
    const button = html('button', { class: 'hint link', id }, label);
    button.onclick = () => this.zoom(this.isShown(this.at) ? this.at : this.from + this.length / 2, this.length * factor);
    return button;
  }

  /** Shows that much time around `middle`, within the attempt. @param {number} middle @param {number} length */
  zoom(middle, length) {
    const { from_us } = this.attempt;
    this.length = Math.min(Math.max(Math.round(length), ZOOMED_MIN_US), this.whole);
    this.from = Math.min(Math.max(Math.round(middle - this.length / 2), from_us), from_us + this.whole - this.length);
    this.draw();
  }

  /** Whether a part of that time is on the axis. Without a zoom, times outside the attempt are at its ends. @param {number} from */
  isShown(from, to = from) {
    return this.length === this.whole || (to >= this.from && from <= this.from + this.length);
  }

  /** Draws all rows at the current width. */
  draw() {
    const { attempt } = this, { Leader = {}, Nodes = {} } = attempt.states;
    this.width = this.element.clientWidth;
    // A narrow axis has no room for kinds.
    const label = (/** @type {string} */ name) => (this.width < 500 ? name : withKind(attempt, name));
    const labels = Object.keys(Nodes).map(name => LABEL_CHARACTER * label(name).length);
    this.left = Math.min(Math.max(this.width < 500 ? 72 : 100, ...labels), this.width / 2);
    this.y = 22;
    fill(this.axis);
    if (attempt.steps.length) this.drawSteps();
    for (const [name, spans] of Object.entries(Leader)) this.drawSpans('Leader', name || 'Leader', spans, this.colour, () => true);
    this.drawFaults();
    const nodes = new Map(Object.entries(Nodes));
    for (const name of [...new Set([...nodes.keys(), ...attempt.events.flatMap(it => it.node ?? [])])].sort(byName)) {
      const colour = (/** @type {string} */ state) => `color-mix(in srgb, var(--${STATE_COLOURS.get(state) ?? 'bad'}) ${state === 'running' ? 35 : 100}%, var(--paper))`;
      this.drawSpans('Node', label(name), nodes.get(name) ?? [], colour, state => state !== 'running');
      this.drawMarks(attempt.events.filter(it => it.node === name), this.y - ROW);
    }
    const general = attempt.events.filter(it => it.node === null);
    if (general.length) {
      this.drawMarks(general, this.y);
      this.endRow('Events');
    }
    for (const [value, rows] of this.polled) {
      this.drawTitle(`Polled: ${value}`);
      const texts = [...new Set(rows.flatMap(([, spans]) => spans.map(it => it.value)))];
      for (const [node, spans] of rows) this.drawSpans('Polled', node, spans, text => `var(--c${texts.indexOf(text) % 8})`, () => true);
    }
    for (const stream of attempt.streams) this.drawStream(stream);
    for (const { origin_us, operations } of attempt.anomalies) {
      for (const it of operations) this.bar(origin_us + it.begin_us, origin_us + (it.end_us ?? Infinity), 'var(--bad)', it.text, '');
      this.endRow('Anomaly');
    }
    for (const chart of this.charts) if (this.showsMinor || !chart.isMinor) this.drawChart(chart);
    this.drawBackground();
    this.axis.setAttribute('height', `${this.y + 4}`);
    this.cursor.setAttribute('y2', `${this.y}`);
    this.axis.append(this.cursor);
    this.placeCursor();
  }

  placeCursor() {
    for (const end of ['x1', 'x2']) this.cursor.setAttribute(end, `${this.x(this.at)}`);
    this.cursor.setAttribute('visibility', this.isShown(this.at) ? 'visible' : 'hidden');
  }

  /** Moves the cursor, and lists the values at its time. @param {number} at */
  show(at) {
    this.at = at;
    if (!this.isShown(at)) this.zoom(at, this.length);
    this.placeCursor();
    this.axis.setAttribute('aria-valuenow', offset(this.attempt, at));
    const { Leader = {}, Nodes = {} } = this.attempt.states;
    const step = this.attempt.steps.findLastIndex(it => it.status !== 'skipped' && it.from_us <= at && at <= it.to_us);
    const faults = this.faults.filter(it => it.from_us <= at && at <= (it.to_us ?? Infinity));
    const values = [
      step >= 0 && `step ${step + 1}`,
      ...Object.values(Leader).map(spans => `leader: ${valueAt(spans, at) ?? 'none'}`),
      this.faults.length > 0 && `faults: ${faults.map(it => it.value).join('; ') || 'none'}`,
      ...Object.entries(Nodes).map(([name, spans]) => (valueAt(spans, at) ?? 'running') !== 'running' && `${name}: ${valueAt(spans, at)}`),
      ...this.charts.filter(chart => !chart.isMinor).map(({ title, lines, format }) => {
        const known = lines.flatMap(([name, points]) => {
          const value = points.findLast(([from]) => from <= at)?.[1] ?? null;
          return value === null ? [] : `${name} ${format(value)}`;
        });
        return known.length > 0 && `${title[0].toLowerCase()}${title.slice(1)}: ${known.join(', ')}`;
      }),
    ];
    fill(this.values, html('span', {}, html('b', {}, `At ${offset(this.attempt, at)} s`)), values.map(text => text && html('span', {}, text)));
  }

  /** @param {number} at */
  x(at) {
    const share = Math.min(Math.max((at - this.from) / this.length, 0), 1);
    return this.left + share * (this.width - this.left - MARGIN);
  }

  /** @param {string} label */
  endRow(label) {
    this.axis.append(svg('text', { y: this.y + 15 }, shortened(label, Math.floor(this.left / LABEL_CHARACTER)), svg('title', {}, label)));
    this.y += ROW;
  }

  /** @param {number} from @param {number} to @param {string} colour @param {string} title @param {string} text */
  bar(from, to, colour, title, text, row = '') {
    if (!this.isShown(from, to)) return;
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

  /** A title, and a legend that continues in further lines. @param {string} title @param {[string, string][]} legend Names with their colours. */
  drawTitle(title, legend = []) {
    const shown = shortened(title, Math.floor(this.width / LABEL_CHARACTER));
    let line = svg('text', { y: this.y + 20, class: 'title' }, shown, shown !== title && svg('title', {}, title));
    this.axis.append(line);
    for (const [name, fill] of legend) {
      const entry = svg('tspan', { dx: 12, fill, 'font-weight': 400 }, name);
      line.append(entry);
      if (line.getComputedTextLength() + 12 * line.childElementCount < this.width) continue;
      this.y += 16;
      line = svg('text', { y: this.y + 20, class: 'title' }, entry);
      this.axis.append(line);
    }
    this.y += ROW + 2;
  }

  /** @param {Attempt['streams'][number]} stream */
  drawStream({ name, left_out, messages }) {
    this.drawTitle(`Messages of ${name}`, [[left_out ? `the last ${messages.length} of ${left_out + messages.length}` : `${messages.length} in all`, 'var(--soft)']]);
    for (const [at, text] of messages) {
      if (!this.isShown(at)) continue;
      const mark = { x: this.x(at) - 1.5, y: this.y + 3, width: 3, height: ROW - 6, fill: 'var(--c2)', 'data-row': 'Messages' };
      this.axis.append(svg('rect', mark, svg('title', {}, `${offset(this.attempt, at)} s: ${text}`)));
    }
    this.y += ROW;
  }

  shownFaults() {
    return this.faults.filter(it => this.isShown(it.from_us, it.to_us ?? Infinity));
  }

  /** A fault is often too short to hold its name, which then stands beside it. */
  drawFaults() {
    const top = this.y;
    /** The right end of each row. @type {number[]} */
    const ends = [];
    for (const { from_us, to_us, value } of this.shownFaults()) {
      const name = shortened(`${value}`, 48), to = to_us ?? this.attempt.until_us, room = name.length * CHARACTER + 8;
      const left = this.x(from_us), right = this.x(to), isInside = right - left > room, isBefore = !isInside && right + room > this.width;
      const free = [...ends, -Infinity].findIndex(end => end <= (isBefore ? left - room : left)), row = Math.min(free, FAULT_ROWS);
      ends[row] = isInside || isBefore ? right : right + room;
      this.y = top + row * ROW;
      this.bar(from_us, to, 'var(--warn)', `${value}\n${duration(to - from_us)}`, isInside ? name : '', 'Faults');
      if (isInside || row === FAULT_ROWS) continue;
      this.axis.append(svg('text', { x: isBefore ? left - 4 : right + 4, y: this.y + 15, 'text-anchor': isBefore && 'end' }, name));
    }
    this.y = top;
    ends.forEach((_, row) => this.endRow(row ? '' : 'Faults'));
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
      if (!this.isShown(at_us)) continue;
      const shape = { d: `M${this.x(at_us)} ${y + 5}l5 6l-5 6l-5 -6z`, class: kind, fill: 'var(--tone)', stroke: 'var(--paper)' };
      this.axis.append(svg('path', shape, svg('title', {}, `${offset(this.attempt, at_us)} s: ${text}`)));
    }
  }

  /** @param {Chart} chart */
  drawChart({ title, lines: wholeLines, format, isOfCluster, isLogarithmic, beginsAtLeast, lost = [] }) {
    /** @type {Chart['lines']} */
    const lines = wholeLines.map(([name, points]) => [name, points.filter(([at], index) => this.isShown(at, points[index + 1]?.[0] ?? Infinity))]);
    const colour = (/** @type {string} */ name) => (
      isOfCluster ? `var(--${{ failed: 'bad', answered: 'good', ok: 'good', unknown: 'c2', p99: 'ink' }[name] ?? 'idle'})` : this.colour(name));
    const legend = lines.slice(0, 8).map(([name]) => /** @type {[string, string]} */ ([name, colour(name)]));
    if (lost.length) legend.push([`▲ ${this.attempt.finding?.lost} lost`, 'var(--bad)']);
    this.drawTitle(title, legend);
    const top = this.y + 10;
    const values = lines.flatMap(([, points]) => points.flatMap(([, value]) => value ?? []));
    const scale = (/** @type {number} */ value) => (isLogarithmic ? Math.log10(value) : value);
    const least = scale(values.reduce((a, b) => Math.min(a, b), values[0] ?? 1));
    const low = beginsAtLeast || isLogarithmic ? Math.floor(least) : Math.min(least, 0);
    const most = values.reduce((a, b) => Math.max(a, scale(b)), low + 1), high = isLogarithmic ? Math.ceil(most) : most;
    const place = (/** @type {number} */ value) => top + CHART - (scale(value) - low) / (high - low) * CHART;
    for (const at of lost.filter(it => this.isShown(it))) this.axis.append(svg('path', { d: `M${this.x(at)} ${top + CHART}l4 7h-8z`, fill: 'var(--bad)', class: 'lost' }));
    for (const value of isLogarithmic ? Array.from({ length: high - low + 1 }, (_, index) => 10 ** (low + index)) : [low, high]) {
      this.axis.append(
        svg('line', { x1: this.left, x2: this.width - MARGIN, y1: place(value), y2: place(value), class: 'grid' }),
        svg('text', { x: this.left - 6, y: place(value) + 4, 'text-anchor': 'end', class: 'soft' }, format(value)));
    }
    for (const [name, points] of lines) {
      // A value is true until the next one, so lines have steps.
      const d = points.map(([at, value], index) => {
        if (value === null) return '';
        const start = Number.isFinite(points[index - 1]?.[1]) ? 'V' : `M${this.x(at).toFixed(1)} `;
        return `${start}${place(value).toFixed(1)}H${this.x(points[index + 1]?.[0] ?? this.attempt.until_us).toFixed(1)}`;
      });
      this.axis.append(svg('path', { d: d.join(''), class: 'curve', stroke: colour(name), 'data-row': title }, svg('title', {}, name || title)));
    }
    this.y = top + CHART + 4;
  }

  /** The ticks, and a band behind all rows for each fault. */
  drawBackground() {
    const { from_us, until_us } = this.attempt;
    const least = this.length / Math.max((this.width - this.left) / 70, 1), power = 10 ** Math.floor(Math.log10(least));
    const tick = power * ([1, 2, 5].find(factor => factor * power >= least) ?? 10);
    const hidden = this.from - from_us;
    for (let count = Math.ceil(hidden / tick); count * tick <= hidden + this.length; count++) {
      const x = this.x(from_us + count * tick), anchor = x > this.width - 24 ? 'end' : 'middle';
      this.axis.prepend(
        svg('line', { x1: x, x2: x, y1: 18, y2: this.y, class: 'grid', opacity: 0.6 }),
        svg('text', { x, y: 12, 'text-anchor': anchor, class: 'soft' }, `${+(count * tick / 1e6).toPrecision(9)} s`));
    }
    for (const span of this.shownFaults()) {
      const x = this.x(span.from_us);
      this.axis.prepend(svg('rect', { x, y: 18, width: Math.max(this.x(span.to_us ?? until_us) - x, 2), height: this.y - 18, class: 'band' }));
    }
  }
}
