// Opens a page in Chromium and runs one check: node drive.cjs CHECK MARKUP FILE
// Every check also fails on a script error, a dialog, or a request for anything but the page.
// TRELLIS_TEST_PICTURES names a folder for a picture of its last view.
const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const { pathToFileURL } = require('node:url');
const puppeteer = require('puppeteer-core');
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
    page.on('request', request => request.url().split('#')[0] === url || problems.push(request.url()));
    await page.goto(url);
    try {
      await checks[name](page, { url, markup });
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
