/** Runs the README's alias against a `docker` that prints its arguments. Needs util-linux's `script` for the terminal. */
import { writeFileSync } from 'node:fs'
import { delimiter, join, resolve } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import { execute } from '../support/processes.ts'
import { read } from './pages.ts'

const [ALIAS] = /^alias sluice=.*/m.exec(read('README.md'))

it.each([
  ['sluice topic delete "a b"', 'compose,exec,sluice-1,sluice,topic,delete,a b,'],
  ['echo x | sluice produce t', 'compose,exec,-T,sluice-1,sluice,produce,t,'],
  ['sluice produce t < README.md', 'compose,exec,-T,sluice-1,sluice,produce,t,'],
  ['sluice consume t | cat', 'compose,exec,-T,sluice-1,sluice,consume,t,'],
])('at a terminal, %s runs docker with %s', async (line, expected) => {
  const directory = temporaryDirectory('sluice-alias-')
  onTestFinished(directory.remove)
  writeFileSync(join(directory.path, 'docker'), '#!/bin/sh\nprintf %s, "$@"\n', { mode: 0o755 })
  const env = { PATH: directory.path + delimiter + process.env.PATH, SHELL: '/bin/sh' }
  const cwd = resolve(import.meta.dirname, '../..')
  expect(await execute(['script', '-qec', `${ALIAS}\n${line}`, '/dev/null'], { cwd, env })).toBe(expected)
})
