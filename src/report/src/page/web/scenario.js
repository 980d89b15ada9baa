// The view of one scenario: its attempts, and for one of them the steps, the time axis and the logs.
/* exported showScenario */

/** @param {Scenario} scenario @param {Attempt} shown */
function attemptTabs(scenario, shown) {
  return html('nav', { class: 'tabs', 'aria-label': 'Attempts' }, scenario.attempts.map(({ number, status, kind }) => (
    html('a', { href: address(scenario.id, { attempt: `${number}` }), 'aria-current': number === shown.number && 'page' },
      `Attempt ${number} `, status ? statusLabel(status === 'skipped' && kind ? 'known' : status) : statusLabel('not_run', 'not finished')))));
}

/** The error, and the failure report. @param {Attempt} attempt */
function failureDetails({ reason, status, versions }) {
  if (!reason) return [status === null && html('p', { class: 'notice' }, 'This attempt has not ended.')];
  return [
    html('pre', { class: 'error', id: 'failure' }, reason.message),
    versions.length > 0 && html('details', {}, html('summary', {}, 'Versions'), html('p', { class: 'soft', id: 'versions' }, versions.join(' · '))),
    reason.details && reason.details !== reason.message
      && html('details', {}, html('summary', {}, 'Failure report'), html('pre', { class: 'report' }, reason.details)),
  ];
}

/**
 * @param {HTMLElement} view
 * @param {Scenario} scenario
 * @param {URLSearchParams} options `attempt` is the number of the attempt, and `t` the selected time in seconds.
 * @param {string} back The address of the overview.
 */
function showScenario(view, scenario, options, back) {
  const numbered = (/** @type {number | null} */ number) => scenario.attempts.find(it => it.number === number);
  const attempt = numbered(Number(options.get('attempt'))) ?? numbered(scenario.deciding) ?? scenario.attempts.at(-1);
  const heading = [
    html('a', { id: 'back', href: back }, '← All scenarios'),
    html('h1', {}, scenario.name || scenario.id),
    html('p', { id: 'about' }, statusLabel(scenario.status), kindLabel(attempt),
      html('span', { class: 'soft' }, ` · ${scenario.feature} · ${scenario.id}`, attempt && ` · ${duration(scenario.duration_us)}`),
      scenario.tags.map(tag => html('span', { class: 'tag' }, `@${tag}`))),
    (scenario.status === 'skipped' || scenario.status === 'not_run') && html('p', { class: 'notice' }, scenario.reason),
  ];
  if (!attempt) {
    fill(view, heading);
    return;
  }
  const colour = colours(attempt);
  const show = (/** @type {number} */ wanted) => {
    const at = Math.min(Math.max(wanted, attempt.from_us), attempt.until_us);
    timeline.show(at);
    logs.show(at);
    return at;
  };
  const select = (/** @type {number} */ wanted) => {
    const t = offset(attempt, show(wanted));
    history.replaceState(null, '', address(scenario.id, { attempt: scenario.attempts.length > 1 ? `${attempt.number}` : '', t }));
  };
  const logs = new LogView(attempt, colour);
  const timeline = new Timeline(attempt, colour, at => {
    // Otherwise the lines of that time would be below a long axis.
    logs.list.classList.add('docked');
    select(at);
  });
  const steps = stepList(attempt, at => {
    select(at);
    logs.list.focus();
  });
  fill(view, heading,
    scenario.attempts.length > 1 && attemptTabs(scenario, attempt),
    failureDetails(attempt),
    attempt.anomalies.map(it => anomalyChart(it, attempt.faults)),
    html('div', { class: 'columns' }, steps, html('div', { id: 'logs' }, timeline.element, logs.elements)));
  timeline.draw();
  // A scroll bar changes the width, too.
  new ResizeObserver(() => {
    const width = timeline.element.clientWidth;
    if (width && width !== timeline.width) timeline.draw();
  }).observe(timeline.element);
  const seconds = Number.parseFloat(options.get('t') ?? '');
  show(Number.isNaN(seconds) ? attempt.failure?.at_us ?? (attempt.status ? attempt.from_us : attempt.until_us) : attempt.from_us + seconds * 1e6);
}
