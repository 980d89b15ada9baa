// Opens a page in Chromium and runs one check: node drive.cjs CHECK MARKUP FILE
// Every check also fails on a script error, a dialog, a request for anything but the page, or a page that disagrees with the event log.
// TRELLIS_TEST_PICTURES names a folder for a picture of its last view.
const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const { readFileSync } = require('node:fs');
const { pathToFileURL } = require('node:url');
const puppeteer = require('puppeteer-core');
const checkAgreement = require('./agreement.cjs');
const checks = require('./checks.cjs');

async function main(name, markup, file) {
  const browser = await puppeteer.launch({
    executablePath: execFileSync('sh', ['-c', 'command -v chromium'], { encoding: 'utf8' }).trim(),
    pipe: true,
    args: [
      '--disable-background-networking', '--disable-component-update', '--disable-gpu', '--no-proxy-server',
      '--host-resolver-rules=MAP * ~NOTFOUND',
      // Chromium has no sandbox for root.
      ...(process.getuid() === 0 ? ['--no-sandbox'] : []),
    ],
    defaultViewport: { width: 1300, height: 900 },
  });
  try {
    const [page] = await browser.pages(), url = pathToFileURL(file).href, problems = [];
    page.on('pageerror', error => problems.push(error.stack));
    page.on('console', message => message.type() === 'error' && problems.push(message.text()));
    page.on('dialog', dialog => problems.push('a dialog') && dialog.dismiss());
    page.on('request', request => /^file:.*\.html(#|$)/.test(request.url()) || problems.push(request.url()));
    await page.goto(url);
    try {
      const events = readFileSync(new URL('events.ndjson', url), 'utf8').trim().split('\n').map(line => JSON.parse(line));
      // The logs that tests write themselves have no end.
      if (events.at(-1).type === 'run_finished') await checkAgreement(page, url, events);
      await checks[name](page, { url, markup, events });
      const pictures = process.env.TRELLIS_TEST_PICTURES;
      if (pictures) await page.screenshot({ path: `${pictures}/${name}.png`, fullPage: true });
    } finally {
      assert.deepEqual(problems, []);
    }
    console.log('checked');
  } finally {
    await browser.close();
  }
}

main(...process.argv.slice(2)).catch(error => {
  console.error(error);
  process.exitCode = 1;
});
