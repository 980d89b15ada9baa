// The first view: totals, and the searchable table of scenarios.
/* exported overview */

/** The number of rows that the table shows at first, and that its button adds. */
const ROWS_STEP = 250;

/** The text in which a search looks, in lower case. @param {Scenario} scenario */
function searchText(scenario) {
  const { id, feature, name, reason, tags, attempts } = scenario;
  const steps = attempts.flatMap(attempt => [attempt.kind, ...attempt.steps.map(step => `${step.keyword} ${step.text} ${step.error ?? ''}`)]);
  return [id, feature, name, reason, ...tags.map(tag => `@${tag}`), ...steps].join('\n').toLowerCase();
}

/** @param {Scenario} scenario */
function scenarioRow(scenario) {
  const { attempts } = scenario;
  const failed = attempts.filter(attempt => attempt.status === 'failed').length;
  const explaining = attempts.find(it => it.number === scenario.explaining);
  const step = failedStep(explaining);
  return html('tr', {},
    html('td', {}, statusLabel(scenario.status), html('div', {}, kindLabel(explaining))),
    html('td', {},
      html('a', { href: address(scenario.id) }, scenario.name || scenario.id),
      scenario.tags.map(tag => html('span', { class: 'tag' }, `@${tag}`)),
      attempts.length > 1 && html('span', { class: 'tag' }, `${failed} of ${attempts.length} attempts failed`),
      step && html('div', { class: 'where' }, step),
      scenario.reason && html('div', { class: 'reason' }, scenario.reason.split('\n').map(line => shortened(line, 500)).join('\n'))),
    html('td', {}, scenario.feature, html('div', { class: 'place' }, scenario.id)),
    html('td', { class: 'time' }, attempts.length > 0 && duration(scenario.duration_us)));
}

/**
 * @param {URLSearchParams} options `q` is the search, and `status` the only status to show.
 * @param {Scenario} [last] The scenario that was open before, whose row must be in the table.
 */
function overview(options, last) {
  let status = options.get('status') ?? '';
  const search = html('input', {
    id: 'search', type: 'search', value: options.get('q') ?? '',
    'aria-label': 'Search', placeholder: 'Search by name, file, @tag, step, error or kind of failure',
  });
  const texts = run.scenarios.map(searchText);
  const totals = Object.entries(STATUSES).map(([key, { word }]) => (
    { key, word, count: run.scenarios.filter(it => it.status === key).length }));
  const buttons = [{ key: '', word: 'all', count: run.scenarios.length }, ...totals].map(({ key, word, count }) => {
    const button = html('button', { class: key || 'all', value: key, disabled: !count && '' }, html('b', {}, `${count}`), word);
    button.onclick = () => {
      status = status === key ? '' : key;
      update();
    };
    return button;
  });
  const rows = html('tbody', {}), found = html('p', { id: 'found', class: 'soft', role: 'status' });
  const more = html('button', { id: 'more' }, 'Show more');

  /** @param {Scenario} [needed] */
  function update(least = ROWS_STEP, needed = undefined) {
    const words = search.value.toLowerCase().split(/\s+/);
    const matching = run.scenarios.filter((it, index) => (
      (!status || it.status === status) && words.every(word => texts[index].includes(word))));
    const limit = Math.max(least, needed ? matching.indexOf(needed) + 1 : 0);
    fill(rows, matching.slice(0, limit).map(scenarioRow));
    const cut = matching.length > limit ? `; the first ${limit} are shown` : '';
    fill(found, `${matching.length} of ${run.scenarios.length} scenarios${cut}`);
    more.hidden = !cut;
    more.onclick = () => update(limit + ROWS_STEP);
    for (const button of buttons) button.setAttribute('aria-pressed', `${button.value === status}`);
    history.replaceState(null, '', address('', { q: search.value, status }));
  }
  search.oninput = () => update();
  update(ROWS_STEP, last);

  const headings = ['Result', 'Scenario', 'Feature', 'Duration'].map(text => html('th', {}, text));
  return [
    html('div', { id: 'totals' }, buttons),
    html('div', { id: 'shares' }, totals.map(({ key, count }) => count > 0 && html('span', { class: key, style: `flex: ${count}` }))),
    search, found,
    html('table', { id: 'scenarios' }, html('thead', {}, html('tr', {}, headings)), rows),
    more,
  ];
}
