// Reads Cucumber Messages with Cucumber's own tools.
//
// Usage: node messages.mjs FILE PAGE
// Validates each line of FILE, writes the report of the HTML formatter to PAGE, and prints the results as JSON.

import assert from 'node:assert/strict'
import { createWriteStream, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { CucumberHtmlStream } from '@cucumber/html-formatter'
import { version } from '@cucumber/messages'
import { Query } from '@cucumber/query'
import Ajv from 'ajv/dist/2020.js'

const [file, page] = process.argv.slice(2)
const ajv = new Ajv({ strict: false })
const isValid = ajv.compile(createRequire(import.meta.url)('@cucumber/messages/schema'))
const envelopes = readFileSync(file, 'utf8').trimEnd().split('\n').map((line) => JSON.parse(line))

// The schema does not say that ids are unique, or that they are defined before they are used.
const ids = new Set()
function checkIds(value) {
  for (const [key, field] of Object.entries(value)) {
    if (key === 'id') {
      assert(!ids.has(field), `the id ${field} is used twice`)
      ids.add(field)
    } else if (/Ids?$/.test(key)) {
      for (const id of [field].flat()) assert(ids.has(id), `${key} ${id} is not defined`)
    } else if (typeof field === 'object') {
      checkIds(field)
    }
  }
}

const query = new Query()
for (const envelope of envelopes) {
  assert(isValid(envelope), `${ajv.errorsText(isValid.errors)}: ${JSON.stringify(envelope)}`)
  checkIds(envelope)
  query.update(envelope)
}
assert.equal(query.findMeta().protocolVersion, version)
await pipeline(Readable.from(envelopes), new CucumberHtmlStream(), createWriteStream(page))

function step([finished, testStep]) {
  const lists = testStep.stepMatchArgumentsLists ?? []
  return {
    text: query.findPickleStepBy(testStep)?.text ?? query.findHookBy(testStep).name,
    status: finished.testStepResult.status,
    message: finished.testStepResult.message,
    pattern: query.findUnambiguousStepDefinitionBy(testStep)?.pattern.source,
    arguments: lists.flatMap((list) => list.stepMatchArguments.map(({ group }) => [group.start, group.value])),
    attachments: query.findAttachmentsBy(finished).map((it) => `${it.fileName}: ${it.body}`),
  }
}

function scenario(started) {
  const pickle = query.findPickleBy(started)
  const lineage = query.findLineageBy(pickle)
  return {
    name: pickle.name,
    line: query.findLocationOf(pickle).line,
    rule: lineage.rule?.name,
    row: lineage.example?.cells.map((cell) => cell.value),
    tags: pickle.tags.map((tag) => tag.name),
    attempt: started.attempt,
    status: query.findMostSevereTestStepResultBy(started).status,
    steps: query.findTestStepFinishedAndTestStepBy(started).map(step),
  }
}

const { success, message } = query.findTestRunFinished()
const scenarios = query.findAllTestCaseStarted().map(scenario).toSorted((a, b) => a.line - b.line)
const retried = envelopes.filter((it) => it.testCaseFinished?.willBeRetried).length
console.log(JSON.stringify({ success, message, retried, scenarios }))
