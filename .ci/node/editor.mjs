// Checks that the Cucumber extension of VS Code finds every step, with the settings of a project alone.
//
// Usage: node editor.mjs PROJECT [BEGINNING]; exit code 1 when a step is undefined there.
// With the BEGINNING of a step, it also prints the completions of that text.

import { readFileSync, readdirSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join, relative, resolve } from 'node:path'
import {
  ExpressionBuilder,
  buildSuggestions,
  getGherkinCompletionItems,
  getGherkinDiagnostics,
  jsSearchIndex,
} from '@cucumber/language-service'
import { WasmParserAdapter } from '@cucumber/language-service/wasm'

const require = createRequire(import.meta.url)
const [project, beginning] = process.argv.slice(2)
const root = resolve(project)
const settings = JSON.parse(readFileSync(join(root, '.vscode/settings.json'), 'utf8'))

// A pattern is a file, or has the form FOLDER/**/*.EXTENSION.
function files(pattern) {
  const [folder, name] = pattern.split('/**/*')
  if (name === undefined) return [join(root, pattern)]
  const entries = readdirSync(join(root, folder), { recursive: true, withFileTypes: true })
  return entries
    .filter((entry) => entry.isFile() && entry.name.endsWith(name))
    .map((entry) => join(entry.parentPath ?? entry.path, entry.name))
    .sort()
}

const read = (path) => readFileSync(path, 'utf8')
const parser = new WasmParserAdapter(dirname(require.resolve('@cucumber/language-service')) + '/../..')
await parser.init()
const sources = settings['cucumber.glue'].flatMap(files).map((path) => ({
  languageName: 'rust',
  uri: `file://${path}`,
  content: read(path),
}))
const found = new ExpressionBuilder(parser).build(sources, settings['cucumber.parameterTypes'] ?? [])
for (const error of found.errors) console.error(`error: ${error.message}`)

const expressions = found.expressionLinks.map((link) => link.expression)
const features = settings['cucumber.features'].flatMap(files)
let problems = 0
for (const path of features) {
  for (const { range, message } of getGherkinDiagnostics(read(path), expressions)) {
    problems += 1
    console.error(`${relative(root, path)}:${range.start.line + 1}: ${message}`)
  }
}
if (beginning) {
  const index = jsSearchIndex(buildSuggestions(found.registry, [], expressions))
  const step = `When ${beginning}`
  const cursor = { line: 2, character: step.length }
  for (const { label } of getGherkinCompletionItems(`Feature: F\nScenario: S\n${step}`, cursor, index)) {
    console.log(`completion: ${label}`)
  }
}
console.log(`${features.length} features, ${expressions.length} step definitions: ${problems} problems`)
process.exitCode = problems + found.errors.length > 0 || features.length === 0 ? 1 : 0
