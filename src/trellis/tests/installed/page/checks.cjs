// What a user does with the pages of the runs in ../page.rs, and what they must show.
const assert = require('node:assert/strict');
const { copyFileSync, existsSync } = require('node:fs');

const texts = (page, selector) => page.$$eval(selector, all => all.map(it => it.textContent));
const names = page => texts(page, '#scenarios a');

async function has(page, selector, part) {
  const text = (await texts(page, selector)).join('\n');
  assert.ok(text.includes(part), `${JSON.stringify(part)} is not in ${selector}: ${text.slice(0, 3000)}`);
}

/** Does `action`, and waits until the page has handled the new address. */
async function navigating(page, action) {
  await page.evaluate(() => {
    window.changed = new Promise(resolve => addEventListener('hashchange', () => resolve(), { once: true }));
  });
  await action();
  await page.evaluate(() => window.changed);
}

const follow = (page, selector) => navigating(page, () => page.click(selector));
const load = (page, address) => navigating(page, () => page.goto(address));

async function search(page, text, selector = '#search') {
  await page.$eval(selector, input => input.select());
  await (text ? page.keyboard.sendCharacter(text) : page.keyboard.press('Backspace'));
}

/** Opens a step, and returns its selector. */
async function expand(page, number) {
  const step = `.step:nth-child(${number})`;
  await page.click(`${step} > summary`);
  await page.waitForSelector(`${step} > div`);
  return step;
}

/** Clicks the middle of a bar of the time axis. */
async function clickBar(page, row, index) {
  const bar = (await page.$$(`#axis [data-row="${row}"]`)).at(index);
  // The logs may cover the bottom of the window.
  await bar.evaluate(it => it.scrollIntoView({ block: 'center' }));
  await bar.click();
}

async function fitsWidth(page) {
  await page.setViewport({ width: 380, height: 800 });
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), 'the page is wider than a phone');
  // The axis is drawn again after the next layout.
  await page.evaluate(() => new Promise(resolve => requestAnimationFrame(() => requestAnimationFrame(resolve))));
  const overflows = all => all.filter(it => it.getBoundingClientRect().right > innerWidth).map(it => it.textContent);
  assert.deepEqual(await page.$$eval('#axis text', overflows), []);
  await page.setViewport({ width: 1300, height: 900 });
}

exports.results = async (page, { url, markup }) => {
  const shown = markup.replace('\x07', '\\u{7}').replace('\u202e', '\\u{202e}');
  assert.deepEqual(await texts(page, '#totals button'), ['3all', '1failed', '0interrupted', '0not run', '1flaky', '0known failure', '0skipped', '1passed']);
  assert.deepEqual(await names(page), [`Fails ${shown}`, 'Flaky', 'Passes']);
  await has(page, '#scenarios', `Markup ${shown}`);
  await fitsWidth(page);
  await search(page, '@SMOKE');
  assert.deepEqual(await names(page), ['Passes']);

  await follow(page, '#scenarios a');
  await has(page, '#logs .notice', 'were not kept');
  const command = await expand(page, 2);
  assert.deepEqual(await texts(page, `${command} pre`), ['echo NODE_1', 'NODE_1\n']);
  await has(page, `${await expand(page, 3)} .evidence`, 'NODE_1');
  await follow(page, '#back');
  assert.deepEqual(await names(page), ['Passes'], 'the search is kept');

  await load(page, `${url}#?status=flaky`);
  await follow(page, '#scenarios a');
  await has(page, '.tabs [aria-current]', 'Attempt 2 ✓ passed');
  await follow(page, '.tabs a');
  await has(page, '#failure', 'exit code 1');
  await has(page, '#failure', 'no active fault');
  assert.equal((await texts(page, 'pre.error')).length, 1, 'the error is shown once');
  await has(page, '#logs .notice', 'The log of NODE_1 is cut');
  assert.ok(existsSync(new URL(await page.$eval('#logs .notice a', link => link.href))), 'the link leads to the log');
  const count = (await texts(page, '.line')).length;
  await page.click('#earlier');
  assert.equal((await texts(page, '.line')).length, count + 100);
  for (const [line, lines] of [['line 1 ', 1], ['line 7000 ', 0], ['line 20000 .', 1]]) {
    await search(page, line, '#filter');
    assert.equal((await texts(page, '.line:not(.event)')).length, lines, line);
  }

  await load(page, `${url}#features/a%20b%23c.feature:12`);
  assert.deepEqual(await texts(page, 'h1'), [`Fails ${shown}`]);
  await has(page, '#failure', '<img src=x onerror=alert(1)>');
  await has(page, '.step.failed .doc', '</script><!--<script>');
  await has(page, '.step.skipped', 'NODE_1 is running');
  assert.deepEqual(await texts(page, `${await expand(page, 2)} td`), ['header', 'value', 'a', shown]);
  await has(page, `${await expand(page, 8)} .answer`, shown);
  // The step between the two lines.
  await clickBar(page, 'Steps', 4);
  const order = async () => (await texts(page, '.line:not(.event), #selected')).filter(it => !it.endsWith('up'));
  const selected = await order();
  assert.deepEqual(selected.map(it => it.replace(/^[\d.]+/, '')), [`NODE_2early ${shown}`, ' s, the selected time', 'NODE_1late']);
  await page.reload();
  assert.deepEqual(await order(), selected, 'the address has the time');
  await page.click('.tools [value=NODE_2]');
  assert.ok(!(await texts(page, '.line .source')).includes('NODE_2'));
  assert.equal(await page.$$eval('img, script', all => all.length), 2, 'only the data and the code');
  await fitsWidth(page);
};

exports.wait = async page => {
  await follow(page, '#scenarios a');
  await has(page, '.step.failed .answer', '{\n  "state": "failed",\n  "id": 12345678901234567890\n}');
  await has(page, '.step.failed .headers', 'content-type: application/json');
  assert.equal((await texts(page, '#axis [data-row=Leader]')).length, 0);
  await has(page, '#axis .title', 'Polled: /state of GET /job');
  await has(page, '#axis [data-row=Polled]', '"failed"');
};

exports.failures = async (page, { url, events }) => {
  const open = async name => {
    await load(page, `${url}#?q=${name}`);
    await follow(page, '#scenarios a');
    assert.deepEqual(await texts(page, 'h1'), [name]);
  };
  const isInWindow = selector => page.$eval(selector, it => it.getBoundingClientRect().top >= 0 && it.getBoundingClientRect().bottom <= innerHeight);
  await has(page, '#totals', '1known failure');
  await has(page, '#scenarios .where', 'at Then every node has count >= 1000 within 3 seconds');
  await has(page, '#scenarios .where', 'during ');
  await has(page, '#scenarios .reason', 'NODE_1: count is ');
  assert.ok(await page.$$eval('.reason', all => all.every(it => it.scrollWidth <= it.clientWidth)), 'no reason is cut');
  await search(page, 'inconclusive');
  assert.deepEqual(await names(page), ['Misspelt']);
  await search(page, 'When I stop sending');
  assert.deepEqual(await names(page), ['Rising']);

  await page.setViewport({ width: 1280, height: 800 });
  await open('Rising');
  assert.match((await texts(page, '#failure'))[0], /NODE_1: count was 1 at first, and last changed/);
  const counts = events.find(it => it.what === 'polled' && it.value === 'count').changes.map(([, text]) => text);
  assert.ok(counts.length > 1, `${counts}`);
  await page.click('.step.failed .link');
  assert.equal(await page.evaluate(() => document.activeElement.id), 'lines');
  await clickBar(page, 'Steps', -1);
  const [, middle] = (await texts(page, '#values'))[0].match(/polled: count: NODE_1 (\d+)/);
  assert.ok(counts.includes(middle), `${middle} is not among ${counts}`);
  assert.doesNotMatch((await texts(page, '#values'))[0], /answered|latency|slowest/);
  assert.ok(await isInWindow('#selected'), 'the selected lines are in the window');
  await search(page, 'no such line', '#filter');
  await has(page, '#lines', 'No line matches');
  await fitsWidth(page);
  await navigating(page, () => page.goBack());
  assert.equal(await page.evaluate(() => document.activeElement.textContent), 'Rising');

  await open('Stubbed');
  assert.deepEqual(await texts(page, '.step.failed .exchange h3'), ['The last request for POST /charges that PAY has received']);
  await has(page, '.step.failed .answer', '"amount": 4');
  await clickBar(page, 'Steps', -1);
  await has(page, '#values', 'polled: requests for POST /charges: PAY 1');

  await open('Lengthy');
  await has(page, '.step.failed', 'This step has read the answer of step 2');
  await has(page, '.step.failed .answer', '{\n  "items": [\n    "item 1",\n');
  await has(page, '.step.failed .cut', 'Only the first 4,000 characters');
  await has(page, '#logs .notice', 'NODE_2, PAY logged nothing');

  await open('Refusing');
  assert.deepEqual(await texts(page, '[data-row="Operations a second"]'), ['ok', 'failed', 'unknown']);
  assert.match((await texts(page, '.step.failed .event')).join(), /NODE_1: write "accepted", unknown \(run sh returned 1/);
  await open('Writing');
  assert.equal((await texts(page, '[data-row="Operations a second"]')).length, 3);

  assert.ok(await page.$('#logs a'));
  const alone = new URL('../alone.html', url);
  copyFileSync(new URL(url), alone);
  await page.goto(alone + new URL(page.url()).hash);
  assert.equal(await page.$('#logs a'), null, 'a page without its folder has no links to files');
  await has(page, '#logs', 'node.log in the folder of the run');
};

exports.stream = async (page, { events }) => {
  await follow(page, '#scenarios a');
  await has(page, '#axis .title', 'Messages of run cat');
  const shown = (await texts(page, '#axis [data-row=Messages]')).map(it => it.match(/^([\d.]+) s: (.*)$/).slice(1));
  assert.deepEqual(shown.map(([, text]) => text), ['{"token": "***"}', 'second']);
  // The second message lies in the step that has sent it, or in the wait for it.
  const at = (what, step) => events.find(it => it.what === what && it.step === step).at_us;
  const second = at('step_began', 1) + shown[1][0] * 1e6;
  assert.ok(at('step_began', 6) - 1000 <= second && second <= at('step_ended', 7) + 500_000, `${second}`);
  await has(page, '.step.failed h3', 'A stream with 2 messages');
  await clickBar(page, 'Messages', 0);
  await has(page, '.line .text', '{"token": "***"}');
  assert.ok(!(await page.content()).includes('hunter22'));
  await fitsWidth(page);
};

exports.axis = async page => {
  await follow(page, '#scenarios a');
  const leaders = (await texts(page, '#axis [data-row=Leader]')).map(title => title.split('\n')[0]);
  assert.ok(new Set(leaders).size >= 2, `leaders: ${leaders}`);
  assert.equal((await texts(page, '#axis [data-row=Latency]')).length, 2);
  await clickBar(page, 'Steps', 6);
  await has(page, '#values', 'step 7');
  await has(page, '#values', 'faults: isolation of NODE_');
  await has(page, '#values', 'leader: ');
  await has(page, '#axis [data-row=Faults]', 'isolation of NODE_');
  await search(page, 'became leader', '#filter');
  assert.ok(new Set(await texts(page, '.line .source')).size >= 2, 'two nodes logged that they became the leader');
  await page.click('#minor');
  await has(page, '#axis .title', 'Packets cut');
  await fitsWidth(page);
  const request = await expand(page, 8);
  await has(page, `${request} .request`, 'POST /v3/maintenance/status');
  await has(page, `${request} .request`, '{\n  "from": "NODE_2"\n}');
  await has(page, `${request} .answer`, 'raftTerm');
};

exports.heights = async page => {
  await follow(page, '#scenarios a');
  assert.deepEqual(await texts(page, '#axis [data-row=Height]'), ['NODE_1', 'NODE_2']);
  await page.click('#axis');
  await page.keyboard.press('End');
  assert.match((await texts(page, '#values'))[0], /height: NODE_1 [1-9]\d*, NODE_2 [1-9]/);
};

exports.cycle = async page => {
  await follow(page, '#scenarios a');
  await has(page, '.anomaly h2', 'write skew');
  const [letters, reasons] = [await texts(page, '.cycle svg text'), await texts(page, '.cycle li')];
  assert.deepEqual(letters.slice(0, 2), ['A', 'B']);
  assert.equal(reasons.length, letters.length);
  assert.match(reasons.at(-1), / is before A: \w/);
};

exports.many = async (page, { url }) => {
  assert.deepEqual(await texts(page, '#totals button'), ['1000all', '1failed', '1interrupted', '2not run', '0flaky', '0known failure', '1skipped', '995passed']);
  await has(page, '.notice', 'The run had not ended');
  assert.deepEqual((await names(page)).slice(0, 6), [900, 500, 600, 700, 400, 1].map(line => `Case ${line}.`));
  await has(page, '#scenarios tbody tr:first-child', '1 of 2 attempts failed');
  await has(page, '#found', '1000 of 1000 scenarios; the first 250 are shown');
  await page.click('#more');
  assert.equal((await names(page)).length, 500);
  await search(page, 'order-987.');
  assert.deepEqual(await names(page), ['Case 987.']);
  await search(page, '');
  await page.click('#totals .not_run');
  assert.deepEqual(await names(page), ['Case 600.', 'Case 700.']);
  for (const [line, selector, part] of [
    [900, '.tabs [aria-current]', 'Attempt 1 ✘ failed'],
    [600, '.notice', 'the run ended before this scenario did'],
    [400, '.notice', 'it was skipped'],
    ['%', '.notice', 'This run has no scenario many.feature:%'],
  ]) {
    await load(page, `${url}#many.feature:${line}`);
    await has(page, selector, part);
  }
};

exports.loss = async page => {
  await follow(page, '#scenarios a');
  await has(page, '#versions', 'application: mine');
  await has(page, '#axis text', 'kill of NODE_1');
  assert.deepEqual((await texts(page, '.anomaly > div')).map(it => it.match(/write|kill|read/)[0]), ['write', 'kill', 'read']);
  assert.deepEqual(await texts(page, '[data-row="Operations a second"]'), ['ok', 'failed', 'unknown']);
  const left = selector => page.$eval(selector, it => it.getBBox().x);
  assert.ok(await left('.lost') < await left('.band') && await left('.cursor') < await left('.band'), 'the first loss is selected');
  await clickBar(page, 'Faults', 0);
  await has(page, '#values', 'faults: kill of NODE_1');
  await fitsWidth(page);
};

exports.million = async (page, { url }) => {
  await load(page, `${url}#a:2?t=190`);
  await has(page, '#values', 'faults: kill of NODE_1');
  await has(page, '#values', 'ok 400, failed 100');
  await has(page, '#values', 'median latency: NODE_2 0.6 ms');
  assert.equal((await page.$$('.band')).length, 10);
  assert.ok((await page.content()).length < 500_000, 'the size of the page has a limit');

  const bands = () => page.$$eval('.band', all => all.map(it => it.getBoundingClientRect().toJSON()));
  const fault = (await bands())[4];
  await page.mouse.move(fault.left - 4, fault.top + 5);
  await page.mouse.down();
  await page.mouse.move(fault.right + 4, fault.top + 5);
  await page.mouse.up();
  const zoomed = await bands();
  assert.equal(zoomed.length, 1, 'a drag zooms into one fault');
  assert.ok(zoomed[0].width > 5 * fault.width);
  await clickBar(page, 'Faults', 0);
  await has(page, '#values', 'faults: kill of NODE_1');
  await page.click('#zoom-all');
  assert.equal((await bands()).length, 10);
  await page.click('#zoom-in');
  assert.ok((await bands()).length < 7);
};
