// The logs of all nodes, the messages of streams and the events of the harness, merged by time, around the selected time.
/* exported LogView */

/** The number of lines on each side of the selected time, and that a button adds. */
const LINES_STEP = 100;
const LINE_LENGTH_MAX = 2000;
/** The source of steps and events; no node can have this name. */
const HARNESS = '(trellis)';

/** @typedef {{at: number, source: string, text: string, kind?: string}} Line */

/** @param {Attempt} attempt @returns {Line[]} */
function mergedLines(attempt) {
  const steps = attempt.steps.filter(step => step.status !== 'skipped').flatMap(step => {
    const begin = { at: step.from_us, source: HARNESS, text: `${step.keyword} ${step.text}`, kind: 'note' };
    return step.error ? [begin, { at: step.to_us, source: HARNESS, text: step.error.split('\n')[0], kind: 'failure' }] : [begin];
  });
  const events = attempt.events.filter(it => it.kind !== 'evidence').map(({ at_us, text, kind }) => ({ at: at_us, source: HARNESS, text, kind }));
  const logs = attempt.logs.flatMap(({ node: source, parts = [] }) => parts.flatMap(({ at_us: at, text, left_out_bytes }) => (
    text === undefined
      ? [{ at, source, text: `${left_out_bytes} bytes of this log are left out`, kind: 'fault' }]
      : text.replace(/\r?\n$/, '').split(/\r?\n/).map(text => ({ at, source, text })))));
  const messages = attempt.streams.flatMap(({ name, messages }) => messages.map(([at, text]) => (
    { at, source: name, text: text || '(empty, or not recorded because of a secret)' })));
  // The sort is stable, so the lines of a node keep their order.
  return [...steps, ...events, ...messages, ...logs].sort((a, b) => a.at - b.at);
}

/** A page that was sent alone cannot link to files. */
const IS_IN_RUN_FOLDER = [run.run, 'latest'].some(folder => location.pathname.endsWith(`/${folder}/run.html`));

/** @param {Log} log */
function logLink(log) {
  if (!IS_IN_RUN_FOLDER) return html('span', {}, `${log.node} (${log.file} in the folder of the run)`);
  return html('a', { href: `./${log.file.split('/').map(encodeURIComponent).join('/')}` }, log.node);
}

/** Says which logs are missing or incomplete, and why. @param {Attempt} attempt */
function logNotices(attempt) {
  const notice = (/** @type {(Child | Child[])[]} */ ...text) => html('p', { class: 'notice' }, ...text);
  if (!attempt.logs.length) {
    return [notice(attempt.status === null
      ? 'The logs of nodes are added when an attempt ends, and this one has not. Its folder has the files.'
      : 'No logs of nodes were recorded: the attempt started no node, or an earlier release ran it.')];
  }
  const removed = attempt.logs.some(log => log.state === 'removed');
  const silent = attempt.logs.filter(log => log.parts?.every(part => part.text === '')).map(log => log.node);
  const missing = Object.keys(attempt.states.Nodes ?? {}).filter(node => !attempt.logs.some(log => log.node === node));
  return [
    silent.length > 0 && notice(`${silent.sort(byName).join(', ')} logged nothing.`),
    missing.length > 0 && !removed && notice(`No log was recorded for ${missing.sort(byName).join(', ')}.`),
    removed && notice(attempt.status === 'passed'
      ? 'The logs of nodes were not kept, because the attempt passed. Run with --keep to keep them.'
      : 'The logs of nodes were not in the run folder when this page was written.'),
    ...attempt.logs.map(log => {
      if (log.state === 'over_limit') return notice('The log of ', logLink(log), ' is not in this page, which has reached its size limit.');
      if (log.state === 'unreadable') return notice('Cannot read the excerpt of the log of ', logLink(log), `: ${log.error}`);
      const gap = log.parts?.findIndex(part => part.text === undefined) ?? -1;
      if (!log.parts || gap < 0) return false;
      const [from, to] = [log.parts[gap].at_us, log.parts[gap + 1]?.at_us ?? attempt.until_us].map(at => offset(attempt, at));
      return notice('The log of ', logLink(log), ` is cut: ${log.parts[gap].left_out_bytes} bytes from ${from} s to ${to} s are not in this page.`);
    }),
  ];
}

class LogView {
  /** @param {Attempt} attempt @param {(name: string) => string} colour */
  constructor(attempt, colour) {
    this.attempt = attempt;
    this.colour = colour;
    this.lines = mergedLines(attempt);
    this.at = attempt.from_us;
    const sources = [...new Set(this.lines.map(line => line.source))].sort(byName);
    this.boxes = sources.map(value => html('input', { type: 'checkbox', checked: '', value }));
    this.filter = html('input', { id: 'filter', type: 'search', placeholder: 'Filter lines', 'aria-label': 'Filter lines' });
    const longest = sources.reduce((length, source) => Math.max(length, withKind(attempt, source).length), 0);
    this.list = html('div', { id: 'lines', class: 'box', tabindex: 0, style: `--source: ${Math.min(longest, 26)}ch` });
    const tools = html('div', { class: 'tools' }, this.boxes.map(box => html('label', { style: this.style(box.value) }, box, withKind(attempt, box.value))), this.filter);
    tools.oninput = () => this.show(this.at);
    const files = attempt.logs.filter(log => log.state !== 'removed');
    this.elements = [
      html('h2', {}, 'Logs'), ...logNotices(attempt), tools, this.list,
      files.length > 0 && html('p', { class: 'soft' },
        'Lines that the harness read together have the time of the last of them. Files:', files.flatMap(log => [' ', logLink(log)])),
    ];
  }

  /** @param {string} source */
  style(source) {
    return `color: ${source === HARNESS ? 'var(--soft)' : this.colour(source)}`;
  }

  /** @param {Line} line */
  row({ at, source, text, kind }) {
    return html('div', { class: kind ? `line event ${kind}` : 'line' },
      html('span', { class: 'time' }, offset(this.attempt, at)),
      html('span', { class: 'source', style: this.style(source) }, withKind(this.attempt, source)),
      html('span', { class: 'text' }, shortened(text, LINE_LENGTH_MAX)));
  }

  /** Shows the lines around `at`. @param {number} at */
  show(at) {
    this.at = at;
    const sources = new Set(this.boxes.filter(box => box.checked).map(box => box.value)), wanted = this.filter.value.toLowerCase();
    const lines = this.lines.filter(line => sources.has(line.source) && line.text.toLowerCase().includes(wanted));
    let first = lines.findLastIndex(line => line.at <= at) + 1, end = first;
    const marker = html('div', { id: 'selected' }, `${offset(this.attempt, at)} s, the selected time`);
    const earlier = html('button', { id: 'earlier' }, 'Earlier lines'), later = html('button', { id: 'later' }, 'Later lines');
    const addEarlier = () => {
      const height = this.list.scrollHeight, top = this.list.scrollTop;
      const added = lines.slice(Math.max(first - LINES_STEP, 0), first);
      earlier.after(...added.map(line => this.row(line)));
      first -= added.length;
      if (!first) earlier.remove();
      this.list.scrollTop = top + this.list.scrollHeight - height;
    };
    const addLater = () => {
      later.before(...lines.slice(end, end += LINES_STEP).map(line => this.row(line)));
      if (end >= lines.length) later.remove();
    };
    fill(this.list, earlier, marker, later, !lines.length && html('p', { class: 'soft' }, 'No line matches the filter.'));
    (earlier.onclick = addEarlier)();
    (later.onclick = addLater)();
    this.list.scrollTop = marker.offsetTop - this.list.clientHeight / 2;
  }
}
