// Compares what the page of a real run shows with the event log of that run.
const assert = require('node:assert/strict');

const texts = (page, selector) => page.$$eval(selector, all => all.map(it => it.textContent));
const facts = (events, kind) => events.filter(it => it.type === 'observed' && it.kind === kind);

/** The time of the run from which those in facts count. */
function origin(events) {
  const timed = ['operations', 'failure', 'tested', 'fault'].flatMap(kind => facts(events, kind));
  return Math.min(...timed.map(it => it.at_us - it.value.attempt_us));
}

function failureTime(events) {
  const finding = facts(events, 'failure').at(0)?.value;
  if (finding?.operations.length) return origin(events) + finding.begin_us;
  return (events.find(it => it.what === 'node_ended') ?? events.findLast(it => it.what === 'step_ended')).at_us;
}

/** When the last line of each chart must end, by its title. */
function chartEnds(events) {
  const operations = facts(events, 'operations').at(-1);
  const isNumeric = it => it.changes.some(([, text]) => /^"?\d/.test(text));
  return new Map([
    ['Requests a second', facts(events, 'requests').at(-1)?.at_us],
    ['Latency', facts(events, 'requests').findLast(it => it.value.answered)?.at_us],
    ['Slowest answer', facts(events, 'latency').at(-1)?.at_us],
    ['Operations a second', operations && origin(events) + operations.value.end_us],
    ...events.filter(it => it.what === 'polled' && isNumeric(it)).map(it => [`Polled: ${it.value}`, it.at_us]),
  ]);
}

/** Checks the open scenario against the `events` of its attempt. */
async function checkAttempt(page, events) {
  const { kind, scenario, at_us: end } = events.find(it => it.type === 'attempt_finished');
  const begin = events.find(it => it.type === 'attempt_started' || it.what === 'step_began').at_us;
  assert.deepEqual(await texts(page, '#about .kind'), kind ? [kind] : [], scenario);
  const opened = await page.$eval('#axis', it => it.ariaValueNow);
  assert.equal(opened, (((kind ? failureTime(events) : begin) - begin) / 1e6).toFixed(3), `the time at which ${scenario} opens`);

  for (const [title, expected] of chartEnds(events)) {
    const share = await page.$$eval('#axis .curve', (curves, title) => {
      const boxes = curves.filter(it => it.dataset.row === title).map(it => it.getBBox());
      const grid = [...document.querySelectorAll('#axis .grid')].map(it => it.getBBox()).find(it => it.width);
      return boxes.length ? (Math.max(...boxes.map(it => it.x + it.width)) - grid.x) / grid.width : null;
    }, title);
    assert.equal(share === null, expected === undefined, `whether ${scenario} has the chart ${title}`);
    const drawn = begin + share * (end - begin);
    assert.ok(share === null || Math.abs(drawn - expected) < (end - begin) / 500, `${title} of ${scenario} ends at ${drawn}, and not at ${expected}`);
  }
}

/** Leaves the page at its overview. */
module.exports = async (page, url, events) => {
  const deciding = new Map(events.filter(it => it.type === 'attempt_finished').map(it => [it.scenario, it]));
  const word = ({ status, kind, attempt }) => (
    { passed: attempt > 1 ? 'flaky' : 'passed', skipped: kind ? 'known failure' : 'skipped' }[status] ?? status);
  for (const tile of (await texts(page, '#totals button')).slice(1)) {
    const [, count, name] = tile.match(/^(\d+)(.+)$/);
    assert.equal(+count, [...deciding.values()].filter(it => word(it) === name).length, name);
  }
  const rows = await page.$$eval('#scenarios tbody tr', all => all.map(row => (
    { id: row.querySelector('.place').textContent, kind: row.querySelector('.kind')?.textContent, link: row.querySelector('a').href })));
  assert.deepEqual(rows.map(it => it.id).sort(), [...deciding.keys()].sort());
  const open = async address => {
    await page.goto(address);
    await page.reload();
  };
  for (const { id, kind, link } of rows) {
    const own = events.filter(it => it.scenario === id);
    assert.equal(kind, own.findLast(it => it.type === 'attempt_failed')?.kind, `the kind of ${id} in the table`);
    await open(link);
    await checkAttempt(page, own.filter(it => it.attempt === deciding.get(id).attempt));
  }
  await open(`${url}#`);
};
