// The steps of an attempt. Each expands to its input, requests, answers, events, evidence and error.
/* exported stepList */

/** Indents a text that is JSON. It keeps the tokens, since parsing would round large numbers. @param {string} text */
function indented(text) {
  try {
    JSON.parse(text);
  } catch {
    return text;
  }
  let depth = 0;
  const line = (/** @type {number} */ step) => `\n${'  '.repeat(depth += step)}`;
  return text.replace(/"(?:[^"\\]|\\.)*"|\[\s*\]|\{\s*\}|[[\]{},:]|\s+/g, token => {
    if (token === '{' || token === '[') return token + line(1);
    if (token === '}' || token === ']') return line(-1) + token;
    if (token === ',') return token + line(0);
    return token === ':' ? ': ' : token.trim();
  });
}

/** @param {Exchange} exchange */
function exchangeDetails({ node, request, request_headers = [], body, status, headers, answer, duration_us }) {
  const isCommand = request.startsWith('run ');
  const outcome = status === undefined ? 'No answer' : `${isCommand ? 'Exit code' : 'Status'} ${status}`;
  const head = [isCommand ? request.slice('run '.length) : request, ...request_headers].join('\n');
  return html('div', { class: 'exchange' },
    html('h3', {}, `${isCommand ? 'Command on' : 'Request to'} ${node}`),
    html('pre', { class: 'request' }, head, body && `\n\n${indented(body)}`),
    html('h3', {}, `${outcome} after ${duration(duration_us)}`),
    headers && html('pre', { class: 'headers soft' }, headers.join('\n')),
    answer && html('pre', { class: 'answer' }, indented(answer)),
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
  const logs = html('button', { class: 'link' }, `Logs at ${offset(attempt, step.from_us)} s`);
  logs.onclick = () => select(step.from_us);
  return html('div', {},
    step.table && html('div', { class: 'cells' },
      html('table', {}, step.table.map(row => html('tr', {}, row.map(cell => html('td', {}, cell)))))),
    step.doc_string !== undefined && html('pre', { class: 'doc' }, step.doc_string),
    step.error && !isAbove(step.error) && html('pre', { class: 'error' }, step.error),
    exchanges.map(exchangeDetails),
    eventDetails('Events', events.filter(isShown)),
    eventDetails('Evidence', events.filter(it => it.kind === 'evidence'), `${step.keyword} ${step.text}`),
    html('p', { class: 'soft' }, `Line ${step.line}${step.background ? ', background' : ''} · `, hasRun ? logs : 'not run'));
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
