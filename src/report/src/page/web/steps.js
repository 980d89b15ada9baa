// The steps of an attempt. Each expands to its input, requests, answers, events, evidence and error.
/* exported stepList */

/** Indents a text that is JSON. It keeps the tokens, since parsing would round large numbers. @param {string} text */
function indented(text, isCut = false) {
  try {
    JSON.parse(text);
  } catch {
    if (!isCut || !/^\s*(\[\s*)*(\{\s*"|\[\s*("|-?[\d.]+\s*,))/.test(text)) return text;
  }
  let depth = 0;
  const line = (/** @type {number} */ step) => `\n${'  '.repeat(depth = Math.max(depth + step, 0))}`;
  return text.replace(/"(?:[^"\\]|\\.)*(?:"|$)|\[\s*\]|\{\s*\}|[[\]{},:]|\s+/g, token => {
    if (token === '{' || token === '[') return token + line(1);
    if (token === '}' || token === ']') return line(-1) + token;
    if (token === ',') return token + line(0);
    return token === ':' ? ': ' : token.trim();
  });
}

/** @param {Exchange} exchange */
function exchangeDetails({ node, request, request_headers = [], body, status, headers, answer, duration_us, is_body_cut, is_answer_cut, is_received, messages }) {
  const isCommand = request.startsWith('run ');
  const code = status === undefined ? 'No answer' : `${isCommand ? 'Exit code' : 'Status'} ${status}`;
  // A command that is still running has no exit code.
  const outcome = status === 0 && messages !== undefined ? `A stream with ${messages} message${messages === 1 ? '' : 's'}` : code;
  const head = [isCommand ? request.slice('run '.length) : request, ...request_headers].join('\n');
  const cut = () => html('p', { class: 'soft cut' }, 'Only the first 4,000 characters were recorded.');
  const received = status === undefined ? `${node} has received no request for ${request}` : `The last request for ${request} that ${node} has received`;
  return html('div', { class: 'exchange' },
    is_received ? html('h3', {}, received) : [
      html('h3', {}, `${isCommand ? 'Command on' : 'Request to'} ${node}`),
      html('pre', { class: 'request' }, head, body && `\n\n${indented(body, is_body_cut)}`),
      Boolean(body && is_body_cut) && cut(),
      html('h3', {}, `${outcome} after ${duration(duration_us)}`),
    ],
    headers && html('pre', { class: 'headers soft' }, headers.join('\n')),
    answer && [html('pre', { class: 'answer' }, indented(answer, is_answer_cut)), is_answer_cut && cut()],
    status !== undefined && answer === undefined
      && html('p', { class: 'soft' }, 'The answer is not shown: the scenario ended before it recorded its secret, which therefore cannot be masked.'));
}

/** @param {string} title @param {Mark[]} events @param {string} step The text of their step, which evidence need not repeat. */
function eventDetails(title, events, step = '') {
  const own = `passed: ${step}: `;
  const lines = events.map(({ kind, text }) => (
    html('div', { class: `event ${kind}` }, text.startsWith(own) ? text.slice(own.length) : text)));
  return lines.length > 0 && html('div', {}, html('h3', {}, title), lines);
}

/** @param {Attempt} attempt @param {number} index @param {(at: number) => void} select */
function stepDetails(attempt, index, select) {
  const step = attempt.steps[index], hasRun = step.status !== 'skipped';
  const exchanges = attempt.exchanges.filter(it => it.step === index + 1);
  const events = hasRun ? attempt.events.filter(it => it.step === index) : [];
  // The note about a request would repeat its exchange.
  const isShown = (/** @type {Mark} */ it) => it.kind !== 'evidence' && !(it.kind === 'note' && exchanges.length);
  const isAbove = (/** @type {string} */ error) => error.split('\n').every(line => attempt.reason?.message.includes(line));
  const read = attempt.exchanges.find(it => it.read_in === index + 1 && it.step !== it.read_in);
  const logsAt = (/** @type {string} */ label, /** @type {number} */ at) => {
    const button = html('button', { class: 'link' }, `Logs at its ${label}, ${offset(attempt, at)} s`);
    button.onclick = () => select(at);
    return button;
  };
  return html('div', {},
    step.table && html('div', { class: 'cells' },
      html('table', {}, step.table.map(row => html('tr', {}, row.map(cell => html('td', {}, cell)))))),
    step.doc_string !== undefined && html('pre', { class: 'doc' }, step.doc_string),
    step.error && !isAbove(step.error) && html('pre', { class: 'error' }, step.error),
    read && step.status === 'failed' && [html('p', { class: 'soft' }, `This step has read the answer of step ${read.step}:`), exchangeDetails(read)],
    exchanges.map(exchangeDetails),
    eventDetails('Events', events.filter(isShown)),
    eventDetails('Evidence', events.filter(it => it.kind === 'evidence'), `${step.keyword} ${step.text}`),
    html('p', { class: 'soft' }, `Line ${step.line}${step.background ? ', background' : ''} · `, hasRun ? [logsAt('start', step.from_us), ' · ', logsAt('end', step.to_us)] : 'not run'));
}

/** An entry whose content is built when it is first opened. @param {string} status @param {Child[]} summary @param {() => Node | false} content */
function expandable(status, summary, content) {
  const details = html('details', { class: `step ${status}` }, html('summary', {}, summary));
  const build = () => details.childElementCount === 1 && details.append(content() || '');
  details.ontoggle = build;
  if (status === 'failed' || status === 'interrupted') {
    details.open = true;
    build();
  }
  return details;
}

/** @param {Attempt} attempt @param {(at: number) => void} select */
function stepList(attempt, select) {
  const entries = attempt.steps.map((step, index) => expandable(step.status, [
    html('span', { class: 'number' }, `${index + 1}`),
    statusIcon(step.status),
    html('span', { class: 'text' }, html('b', {}, step.keyword), ` ${step.text}`),
    step.status !== 'skipped' && html('span', { class: 'time' }, duration(Math.max(step.to_us - step.from_us, 0))),
  ], () => stepDetails(attempt, index, select)));
  const others = attempt.events.filter(it => (attempt.steps[it.step]?.status ?? 'skipped') === 'skipped');
  if (others.length) {
    const title = entries.length ? 'After these steps' : 'Events and evidence';
    const status = others.some(it => it.kind === 'failure') && attempt.status === 'failed' ? 'failed' : 'skipped';
    entries.push(expandable(status, [html('span', { class: 'text' }, title)], () => eventDetails('Events', others)));
  }
  const { events_left_out: events, exchanges_left_out: exchanges } = attempt;
  const leftOut = [events && `${events} events`, exchanges && `${exchanges} requests`].filter(Boolean).join(' and ');
  return html('section', { id: 'steps' },
    html('h2', {}, 'Steps'),
    entries.length ? html('div', { class: 'box' }, entries) : html('p', { class: 'soft' }, 'No step was recorded.'),
    leftOut && html('p', { class: 'notice' }, `${leftOut} exceed the limits of this page; events.ndjson has them.`));
}
