/** Runs the files in `cases` as `sluice sql test` does, and checks that they leave nothing out. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { FORMAT_NAMES } from '../../../src/services/sql/formats/format.ts'
import { FunctionLibrary } from '../../../src/services/sql/functions/library.ts'
import { runTests } from '../../../src/services/sql/testing/run-tests.ts'

const DIRECTORY = join(import.meta.dirname, 'cases')
const read = (name: string) => readFileSync(join(DIRECTORY, name), 'utf8')
const titlesIn = (name: string) => Array.from(read(name).matchAll(/^--@test: (.*)/gm), ([, title]) => title)
const withoutCase = (name: string, kinds) =>
  kinds.filter(
    (kind) => !titlesIn(name).some((title) => `${title} `.replace(':', ' ').startsWith(`${kind} `)),
  )

it.each(readdirSync(DIRECTORY))('passes %s', async (name) => {
  const reports = []
  const terminal = { write: async (text) => void reports.push(text), setExitCode() {} }
  await runTests(terminal, { files: [join(DIRECTORY, name)], variables: {} })
  expect(reports.filter((text) => !text.startsWith('ok')).join('')).toBe(
    `\n${titlesIn(name).length} passed, 0 failed\n`,
  )
})

it('has a case for every function', () => {
  const queries = read('functions.sql')
    .match(/AS SELECT[^;]*/g)
    .join()
  const called = new Set(queries.match(/\w+(?=\()/g))
  expect(new FunctionLibrary().all.map(({ name }) => name).filter((name) => !called.has(name))).toEqual([])
})

it('has a case for every format, window and join', () => {
  const joins = [
    ...['inner', 'left', 'right', 'outer'].flatMap((kind) => [
      `stream, ${kind}, stream`,
      `table, ${kind}, table`,
    ]),
    ...['inner', 'left'].flatMap((kind) => [`stream, ${kind}, table`, `table, ${kind}, foreign key`]),
  ]
  const windows = ['TUMBLING', 'HOPPING', 'SESSION'].flatMap((kind) => [kind, `${kind}, EMIT FINAL`])
  expect([
    withoutCase('formats.sql', FORMAT_NAMES),
    withoutCase('windows.sql', windows),
    withoutCase('joins.sql', joins),
  ]).toEqual([[], [], []])
})
