// Shows the view that the address names.

/** The address of the overview with its last search. */
let overviewAddress = '#';

/** @param {string} text */
function decoded(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** Splits an address into the id of a scenario and options. @param {string} hash */
function parseAddress(hash) {
  const [id, ...query] = hash.slice(1).split('?');
  return { id: decoded(id), options: new URLSearchParams(query.join('?')) };
}

/** @param {string} [lastId] The scenario that was open before. */
function route(lastId) {
  const view = /** @type {HTMLElement} */ (document.getElementById('view'));
  const { id, options } = parseAddress(location.hash);
  const scenario = run.scenarios.find(it => it.id === id);
  document.title = visible(scenario ? `${scenario.name} · ${run.run}` : run.run);
  if (scenario) {
    showScenario(view, scenario, options, overviewAddress);
    return;
  }
  const notices = [
    id && `This run has no scenario ${id}.`,
    run.interrupted && 'The run was interrupted.',
    run.interrupted === null && 'The run had not ended when this page was written: it was killed, or was still running.',
  ];
  const last = run.scenarios.find(it => it.id === lastId);
  fill(view, notices.map(text => text && html('p', { class: 'notice' }, text)), overview(options, last));
  if (last) [...view.querySelectorAll('a')].find(link => link.getAttribute('href') === address(last.id))?.focus();
}

const about = [
  run.started_at.replace('T', ' ').replace(/(\.\d+)?Z$/, ' UTC'),
  duration(run.duration_us),
  run.backend && `on ${run.backend}`,
  run.repetitions && `each scenario ${run.repetitions} times`,
];
fill(/** @type {HTMLElement} */ (document.getElementById('top')),
  html('a', { href: '#' }, 'Trellis'), html('span', {}, run.run), html('span', { class: 'soft' }, about.filter(Boolean).join(' · ')));
// The row that gets the focus decides where the overview is scrolled to.
history.scrollRestoration = 'manual';
window.onhashchange = event => {
  const { hash } = new URL(event.oldURL);
  const { id } = parseAddress(hash);
  if (!id) overviewAddress = hash || '#';
  scrollTo(0, 0);
  route(id);
};
route();
